// Package discover contains the unit and the script that run `ipvsd discover`, and tests them from outside.
// docs/discovery.md has their use.
package discover
