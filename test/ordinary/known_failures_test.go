package ordinary

// knownFailures are the cells that fail by a fault of this tree's ipvsd. Each must fail until it leaves the list.
// A release has none.
var knownFailures = []string{}
