// Package farm builds web farms in the lab, and runs the real ipvsd on their directors.
// To write a scenario, start from TestExample in test/scenario/example_test.go.
//
//   - A [Director] is ipvsd on any host. It starts, stops and reloads the daemon, runs commands, and reads the status.
//   - A [Network] has a client and real servers.
//   - A [Farm] is a network with one director. [NewDR] builds one for direct routing; see [Farm.RouteForNAT] for nat.
//   - A [Cluster] is a network with several directors. [NewCluster] builds one.
//
// These farms have one segment. Each address 192.168.0.N has the twin fd00::N.
//
//	.1           the client
//	.101, .102   the real servers web1 and web2
//	.103         the director of a Farm
//	.105         the VIP
//	.111, .112   the directors loadb1 and loadb2 of a Cluster
//
// A test with another network builds its hosts with package lab, and calls [NewDirector].
// The helpers fail the test instead of returning errors. A failed test prints the logs of its directors.
//
// Each test also checks, without asking, that the directors report an outage of 15 s, and are silent while a healthy farm rests.
// [Director.Except] is for what they can't see.
package farm
