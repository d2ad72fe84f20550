package doctor

const clientsCheck = "clients"

// failingClients repeats what the running director has found out about its clients.
func failingClients(f *Facts) (out []Finding) {
	for _, v := range f.running {
		if c := v.ClientsFail; c != nil {
			out = append(out, Finding{Object: v.Name, Reason: "clients fail: " + c.Reason, Fix: c.Cure})
		}
	}
	return out
}
