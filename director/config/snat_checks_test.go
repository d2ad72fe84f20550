package config

import "testing"

func TestMySQLCheckKnowsOfSNAT(t *testing.T) {
	const db = "[[virtual]]\naddress = \"192.0.2.10:3306\"\nforward = \"nat\"\ncheck = { type = \"mysql\" }\n" +
		"real = [{ address = \"192.0.2.11\" }, { address = \"192.0.2.12\", forward = \"dr\" }]\n"
	for line, want := range map[string][2]bool{"": {}, "snat = true": {true, false}, `snat = "192.0.2.10"`: {true, false}} {
		cfg, _ := mustParse(t, db+line)
		reals := cfg.Virtuals[0].Reals
		if got := [2]bool{reals[0].Check.SNAT, reals[1].Check.SNAT}; got != want {
			t.Errorf("%q: got %v, want %v", line, got, want)
		}
	}
}
