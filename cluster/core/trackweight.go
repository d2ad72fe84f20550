package core

// Successor returns the lowest priority with which a healthy director takes over, when a track with a weight above 0
// fails on a director with this priority. It is only for advice; outrankedBy decides.
func Successor(priority, weight int, preempt bool) int {
	lead := 10
	if preempt {
		lead = 1
	}
	return max(priority-weight, 1) + lead
}
