package ordinary

// knownFailures are the cells that fail by a fault of this tree's ipvsd. Each must fail until it leaves the list.
var knownFailures = []string{}
