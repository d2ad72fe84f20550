module github.com/ipvsd/ipvsd

go 1.27.5

// Appliances have such certificates, and checks must be able to read them.
godebug x509negativeserial=1

// Otherwise TLS prefers P-384 to X25519, which triples the CPU time of an HTTPS check.
godebug tlsdemote256ecc=0

require (
	github.com/BurntSushi/toml v1.6.0 // the file; tells unknown keys
	github.com/coreos/go-systemd/v22 v22.8.0 // sd_notify, watchdog, journal detection
	github.com/go-asn1-ber/asn1-ber v1.5.8 // ldap checks: BER as servers write it, which encoding/asn1 refuses
	github.com/go-sql-driver/mysql v1.11.0 // mysql checks: login plugins, RSA and TLS
	github.com/google/go-cmp v0.7.0 // test diffs
	github.com/hashicorp/memberlist v0.7.0 // who exists; encrypted transport between directors
	github.com/jackc/pgx/v5 v5.14.1 // pgsql checks: only pgconn and pgproto3; SCRAM
	github.com/klauspost/compress v1.21.1 // gzip for large scrapes, in a fraction of the time of compress/gzip
	github.com/miekg/dns v1.1.76 // dns checks; memberlist links it already
	github.com/moby/ipvs v1.1.0 // virtual services; the kernel API that the field knows
	github.com/prometheus/client_golang v1.25.0 // metrics registry, Go and process collectors
	github.com/prometheus/client_model v0.6.3 // its data model, for OpenMetrics
	github.com/prometheus/common v0.75.0 // exposition format; client_golang links it already
	github.com/prometheus/procfs v0.23.0 // sockets and processes in /proc; client_golang links it already
	github.com/sirupsen/logrus v1.10.3 // only to silence moby/ipvs's logger; this version is off CVE-2025-65637
	github.com/spf13/cobra v1.10.2 // commands and completions without templates in the binary
	github.com/spf13/pflag v1.1.0 // flags as values, for the pages made from cobra's tree
	github.com/vishvananda/netlink v1.3.1 // addresses, links, generic netlink
	github.com/xdg-go/stringprep v1.0.5 // pgsql checks: SASLprep, which pgx only approximates
	go.uber.org/goleak v1.3.0 // no goroutine outlives a test
	go.yaml.in/yaml/v3 v3.0.6 // lists of real servers in YAML; client_golang asks for it already
	golang.org/x/net v0.65.0 // ICMP messages and filters; miekg/dns links it already
	golang.org/x/sys v0.51.0 // raw sockets, sysctls, namespaces
	golang.org/x/term v0.49.0 // status --watch
	golang.org/x/text v0.45.0 // byte order marks and UTF-16; pgx links it already
	google.golang.org/protobuf v1.36.12 // grpc checks: only protowire; client_golang links it already
	mvdan.cc/sh/v3 v3.15.0 // the commands in scripts that keepalived ran; only its parser
	pgregory.net/rapid v1.3.0 // property tests of the plan
)

require (
	filippo.io/edwards25519 v1.2.0 // indirect
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/google/btree v1.1.3 // indirect
	github.com/hashicorp/errwrap v1.1.0 // indirect
	github.com/hashicorp/go-immutable-radix v1.3.1 // indirect
	github.com/hashicorp/go-metrics v0.7.0 // indirect
	github.com/hashicorp/go-msgpack/v2 v2.1.5 // indirect
	github.com/hashicorp/go-multierror v1.1.1 // indirect
	github.com/hashicorp/go-sockaddr v1.0.7 // indirect
	github.com/hashicorp/golang-lru v1.0.2 // indirect
	github.com/inconshreveable/mousetrap v1.1.0 // indirect
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/pandatix/go-abnf v0.6.0 // indirect
	github.com/sean-/seed v0.0.0-20170313163322-e2103e2c3529 // indirect
	github.com/vishvananda/netns v0.0.5 // indirect
)
