// This repeats godebug of go.mod, which `go install …@VERSION` ignores.
//go:debug x509negativeserial=1
//go:debug tlsdemote256ecc=0

package main
