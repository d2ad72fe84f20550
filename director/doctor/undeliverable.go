package doctor

import "fmt"

// undeliverableAddresses repeats the file's warnings about addresses that get no client. For a fallback, nothing else
// shows that before an outage.
func undeliverableAddresses(f *Facts) (out []Finding) {
	for _, w := range f.undeliverable {
		out = append(out, Finding{
			Object: fmt.Sprintf("%s:%d", w.File, w.Line), Reason: w.Text,
			Fix: "edit the file; `ipvsd config check -c " + w.File + "` checks it again",
		})
	}
	return out
}
