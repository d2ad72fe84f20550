// This repeats godebug of go.mod, which `go install …@VERSION` ignores.
//go:debug x509negativeserial=1

package main
