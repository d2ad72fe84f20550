//go:build recipes

package manual

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// patroniSetup takes the machine's address.
const patroniSetup = `ipvsd realserver setup --vip 192.168.0.105
install -d -o postgres /run/postgresql
cat >/run/patroni.yml <<EOF
scope: lab
name: $(hostname)
restapi: {listen: "%[1]s:8008", connect_address: "%[1]s:8008"}
etcd3: {host: "192.168.0.103:2379"}
watchdog: {mode: "off"}
bootstrap:
  dcs: {ttl: 20, loop_wait: 2, retry_timeout: 5}
  initdb: [no-sync]
postgresql:
  listen: "0.0.0.0:5432"
  connect_address: "%[1]s:5432"
  data_dir: /var/lib/postgresql/patroni
  bin_dir: $(echo /usr/lib/postgresql/*/bin)
  pgpass: /var/lib/postgresql/pgpass
  authentication: {superuser: {username: postgres}, replication: {username: replicator, password: secret}}
  pg_hba: [local all all trust, host all all all trust, host replication all all trust]
  basebackup: [no-sync, checkpoint: fast]
  parameters:
    {shared_buffers: 8MB, fsync: "off", lab.name: $(hostname), tcp_keepalives_idle: 10, tcp_keepalives_interval: 5, tcp_keepalives_count: 4}
EOF`

// TestRecipePatroni runs the manual's file for Patroni through a switchover and the death of the primary.
func TestRecipePatroni(t *testing.T) {
	r := newRecipe(t, "docs/databases.md", map[string]string{"db1": "web1", "db2": "web2", "lb1": "lb1"})
	r.rest = nil // the blocks are for PostgreSQL alone
	const etcd = "http://192.168.0.103:2379"
	r.serve("lb1", "/usr/bin/etcd --data-dir /run/etcd --listen-client-urls "+etcd+" --advertise-client-urls "+etcd)
	client := r.hosts["client"]
	startPatroni := func(name, address, role string) *lab.Proc {
		r.sh(name, fmt.Sprintf(patroniSetup, address))
		p := r.serve(name, "env -C / runuser -u postgres -- /usr/bin/patroni /run/patroni.yml")
		lab.Within(t, 2*time.Minute, name+" is the "+role, func() bool {
			time.Sleep(time.Second)
			return strings.Contains(p.Output(), "no action. I am ("+name+"), "+role)
		})
		return p
	}
	startPatroni("db1", scenario.Web1, "the leader")
	r.sh("db1", `psql -h 127.0.0.1 -U postgres -c "CREATE ROLE app LOGIN;
CREATE TABLE writes (id text, server text DEFAULT current_setting('lab.name')); GRANT ALL ON writes TO app"`)
	replica := startPatroni("db2", scenario.Web2, "a secondary")

	r.sh("lb1", "cat >/etc/ipvsd/ipvsd.toml <<'EOF'\n"+patroniExample(t)+"EOF\nsystemctl start ipvsd")
	load := startPgLoad(t, client)
	load.await("db1")
	time.Sleep(10 * time.Second)
	if strings.Contains(replica.Output(), "Traceback") {
		t.Fatal("the checks fill the replica's log")
	}

	r.sh("db1", "patronictl -c /run/patroni.yml switchover --candidate db2 --force")
	load.await("db2")
	r.await("db2", "psql -h 127.0.0.1 -U postgres -c 'SELECT state FROM pg_stat_replication' | grep streaming")

	t.Log("the primary dies during a query")
	waiting := mustConnectPg(t, client, farm.VIP4)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	query := waiting.Exec(ctx, "SELECT pg_sleep(3600)")
	time.Sleep(time.Second)
	r.hosts["db2"].Cut()
	if _, err := query.ReadAll(); err == nil || ctx.Err() != nil {
		t.Errorf("the client was not told: %v", err)
	}
	load.await("db1")
}

// patroniExample returns the manual's file that checks /primary.
func patroniExample(t *testing.T) string {
	page, err := os.ReadFile("../../../docs/databases.md")
	for block := range strings.SplitSeq(string(page), "```") {
		if info, text, _ := strings.Cut(block, "\n"); strings.HasPrefix(info, "toml") && strings.Contains(text, `"/primary"`) {
			return text
		}
	}
	t.Fatal("the page has no file for Patroni:", err)
	return ""
}
