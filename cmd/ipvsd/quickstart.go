//go:build quickstart

package main

import _ "github.com/ipvsd/ipvsd/test/lab/quickstart" // for the binary that the scenarios start hundreds of times
