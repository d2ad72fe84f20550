package status

import "github.com/ipvsd/ipvsd/cluster"

// RoleText returns a director's role in the form that follows "is" in a sentence.
func RoleText(role string) string {
	if role == string(cluster.Fault) {
		return "in the fault state"
	}
	return role
}
