package config

import (
	"slices"
	"testing"
)

func TestHTTP3IsQuiescent(t *testing.T) {
	const both, https = "protocol = ['udp', 'tcp']\n", "address = '192.0.2.10:443'\n"
	const mark = "fwmark = 118\n"
	for keys, want := range map[string][]bool{
		both + https:                                    {true, true},
		both + "address = '192.0.2.10:53,443'":          {false, true, true, true},
		both + https + "quiescent = false":              {false, false},
		both + https + "scheduler = 'dh'":               {false, true}, // at weight 0, it would refuse clients
		both + https + mark:                             {true},
		both + mark + "address = '192.0.2.10:80,443'":   {true},
		both + mark + "address = '192.0.2.10:80'":       {false},
		both + mark + "address = '192.0.2.10:443,3478'": {false},
		both + mark + "address = '192.0.2.10:443-444'":  {false},
		both + "address = '192.0.2.10:80,443'":          {false, true, true, true},
		https + mark + "protocol = 'udp'":               {false},
		https + "protocol = 'udp'":                      {false},
		https + "protocol = ['udp', 'sctp']":            {false, true},
	} {
		cfg, _ := mustParse(t, "[[virtual]]\nreal = ['192.0.2.11']\n"+keys)
		var got []bool
		for _, v := range cfg.Virtuals {
			got = append(got, v.Quiescent)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: quiescent is %v, want %v", keys, got, want)
		}
	}
}
