package member

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/test/seed"
)

// randomForms returns a random file in the long form of earlier releases, and in the short form with names.
func randomForms(random *rand.Rand) (long, short string) {
	pick := func(list ...string) string { return list[random.IntN(len(list))] }
	for n := range 1 + random.IntN(3) {
		vip, host := fmt.Sprintf("192.0.2.%d", 10+n), "10.0.0.%d"
		if random.IntN(3) == 0 {
			vip, host = fmt.Sprintf("[2001:db8::%d]", 10+n), "[2001:db8:1::%d]"
		}
		settings := pick("", "scheduler = 'mh'\n", "persistence = '5m'\n", "quiescent = false\n") + pick("",
			"check = { type = 'http', port = 81 }\n", "check = { type = 'dns', request = 'example.org' }\n",
			"check = { type = 'external', command = '/bin/true' }\n", "check = [{ type = 'ping' }, { type = 'connect' }]\n")
		if random.IntN(3) == 0 {
			settings, host = settings+"forward = 'nat'\n", host+pick("", ":8080")
		}
		var tables, entries string
		for _, i := range random.Perm(5)[:1+random.IntN(4)] {
			address, more := fmt.Sprintf(host, i+1), pick("", "", "weight = 3", "check = { fall = 4 }")
			tables += fmt.Sprintf("[[virtual.real]]\naddress = %q\n%s\n", address, more)
			keys := strings.TrimSuffix(pick("", fmt.Sprintf("name = 'server%d', ", i))+more, ", ")
			if keys == "" {
				entries += fmt.Sprintf("%q, ", address)
			} else {
				entries += fmt.Sprintf("{ address = %q, %s }, ", address, keys)
			}
		}
		ports := strings.Split(pick("80", "80,443", "443,80,53"), ",")
		protocols := strings.Split(pick("tcp", "udp", "tcp,udp", "udp,sctp,tcp"), ",")
		name := pick("", fmt.Sprintf("name = 'service%d", n))
		for _, port := range ports {
			for _, protocol := range protocols {
				long += fmt.Sprintf("[[virtual]]\naddress = '%s:%s'\nprotocol = %q\n", vip, port, protocol)
				if name != "" {
					long += name + suffixOf(port, ports) + suffixOf(protocol, protocols) + "'\n"
				}
				long += settings + tables
			}
		}
		reals := "real = [" + entries + "]\n"
		if random.IntN(2) == 0 {
			short += fmt.Sprintf("[[pool]]\nname = 'pool%d'\n%s", n, reals)
			reals = fmt.Sprintf("pool = 'pool%d'\n", n)
		}
		short += fmt.Sprintf("[[virtual]]\naddress = '%s:%s'\nprotocol = ['%s']\n", vip, strings.Join(ports, ","), strings.Join(protocols, "', '"))
		if name != "" {
			short += name + "'\n"
		}
		short += settings + reals
	}
	return long, short
}

func suffixOf(one string, all []string) string {
	if len(all) == 1 {
		return ""
	}
	return "-" + one
}

// TestShortFormMeansTheSame: the directors of a cluster can get the short form one by one. The fingerprint
// covers all that the kernel's table and the checks are made of.
func TestShortFormMeansTheSame(t *testing.T) {
	for seed := range seed.Series(150) {
		long, short := randomForms(rand.New(rand.NewPCG(seed, 0)))
		before, _, err1 := config.Parse("long", []byte(long))
		after, _, err2 := config.Parse("short", []byte(short))
		if err1 != nil || err2 != nil {
			t.Fatalf("seed %d: %v, %v\n%s\n%s", seed, err1, err2, long, short)
		}
		if fingerprint(before) != fingerprint(after) {
			t.Fatalf("seed %d: the fingerprints differ\n%s\n%s", seed, long, short)
		}
		for _, change := range config.Diff(before, after) {
			becomesHTTP3 := strings.Contains(change, "443") && strings.HasSuffix(change, "udp: quiescent false -> true")
			if !becomesHTTP3 && !strings.Contains(change, `: name "" -> "server`) {
				t.Fatalf("seed %d: a reload changes %s\n%s\n%s", seed, change, long, short)
			}
		}
	}
}
