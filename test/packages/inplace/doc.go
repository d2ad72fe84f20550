// Package inplace runs the commands of docs/switch.md as printed: under systemd, with ipvsd's packages, and with
// Debian's keepalived, heartbeat, Pacemaker and ldirectord. "make test-switch-all" runs all its tests.
package inplace
