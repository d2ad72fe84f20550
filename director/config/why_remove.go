package config

// WhyRemove says why weight 0 is not enough for a real server that is down, or returns "".
func (v Virtual) WhyRemove() string {
	switch {
	case v.HandMarked():
		return "otherwise, UDP senders would stay on a dead server"
	case v.Service.RefusesClients():
		return "otherwise, the scheduler would refuse the clients of a dead server"
	case v.Service.FWMark == 0 && v.Service.Addr.Port() == 0, hasIdleClients(v):
		return "otherwise, database pools would stay on a server that fails its check"
	}
	return ""
}
