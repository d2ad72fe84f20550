package config

import "strconv"

// negated is the opposite of a key that is true by default, so that a Config without it has the default.
type negated bool

func (n *negated) read(key string, v any) string {
	value := true
	problem := readBool(&value, key, v)
	*n = negated(!value)
	return problem
}

// String returns the value of the key.
func (n negated) String() string { return strconv.FormatBool(!bool(n)) }

// checkLeftAddresses refuses the tables whose purpose is to add addresses if the file leaves that to another program.
func checkLeftAddresses(r *diagnostics, raw *rawFile) {
	if !raw.Director.LeaveAddresses {
		return
	}
	const cure = "but manage_addresses = false in %s leaves that to another program; remove one of the two"
	at := r.at(raw.get("director").lineOf("manage_addresses"))
	if raw.Cluster != nil {
		r.errorf(raw.get("cluster").line, "[cluster] moves the VIPs between directors, "+cure, at)
	}
	for i := range raw.VIPs {
		r.errorf(raw.get("vip").item(i).line, "[[vip]] adds a VIP, "+cure, at)
	}
}
