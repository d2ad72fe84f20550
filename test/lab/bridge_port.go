package lab

// DoAtBridge is like [Host.Do] in the namespace of the bridges. f gets the index of the other end of the host's eth0.
// A frame that is sent there reaches the host without passing the bridge.
func (h *Host) DoAtBridge(f func(ifindex int) error) error {
	port := h.portsOf([]string{"eth0"})[0]
	return h.net.fabric.do(func() error { return f(port.bridge) })
}
