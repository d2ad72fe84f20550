package config

import "testing"

func TestWhichChecksKnowOfSNAT(t *testing.T) {
	for keys, want := range map[string]bool{
		"snat = true\nprotocol = 'udp'":           true,
		"snat = true\ncheck = { type = 'mysql' }": true,
		"snat = true": false,
		"snat = true\nprotocol = 'udp'\ncheck = { type = 'dns', request = 'example.com' }": false,

		"protocol = 'udp'": false,
	} {
		const service = "[[virtual]]\naddress = '192.0.2.10:514'\nforward = 'nat'\nreal = ['10.0.0.1']\n"
		cfg, _, err := Parse("ipvsd.toml", []byte(service+keys))
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.Virtuals[0].Reals[0].Check.SNAT; got != want {
			t.Errorf("%q: got %t, want %t", keys, got, want)
		}
	}
}
