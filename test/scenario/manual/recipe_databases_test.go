//go:build recipes

package manual

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// These scripts make what docs/databases.md assumes from the empty cluster of Debian's package.
const (
	pgSettings = `cd /etc/postgresql/*/main
printf '%s\n' "listen_addresses = '*'" "cluster_name = '$(hostname)'" 'shared_buffers = 8MB' 'fsync = off' >conf.d/lab.conf
printf 'host %s 192.168.0.0/24 trust\n' 'postgres app' 'replication postgres' >>pg_hba.conf`

	pgPrimary = `systemctl start postgresql
runuser -u postgres -- psql -c "CREATE ROLE app LOGIN; CREATE TABLE writes (id text,
  server text DEFAULT current_setting('cluster_name'), at timestamptz DEFAULT clock_timestamp()); GRANT ALL ON writes TO app"`

	pgReplica = `data=$(echo /var/lib/postgresql/*/main)
rm -r $data
runuser -u postgres -- pg_basebackup -h 192.168.0.101 -D $data -R --checkpoint fast --no-sync --no-manifest
systemctl start postgresql`

	pgRejoin = `cd /var/lib/postgresql/*/main
echo "primary_conninfo = 'host=192.168.0.102'" >>postgresql.auto.conf
runuser -u postgres -- touch standby.signal
systemctl start postgresql`
)

// TestRecipePostgreSQL does what docs/databases.md says, while clients write. Then both servers accept writes, and the
// writer changes again: only the director keeps the clients on one server.
func TestRecipePostgreSQL(t *testing.T) {
	r := newRecipe(t, "docs/databases.md", map[string]string{"db1": "web1", "db2": "web2", "lb1": "lb1"})
	client := r.hosts["client"]
	r.sh("db1", pgSettings+"\n"+pgPrimary)
	r.sh("db2", pgSettings+"\n"+pgReplica)
	r.runUntil("ipvsd drain")
	r.sh("lb1", "ipvsadm -L --timeout | grep ': 10800 '")
	readFrom := func(want ...string) {
		t.Helper()
		var got []string
		for range 2 { // the first connection stays open, so wlc chooses the other server next
			conn := mustConnectPg(t, client, "192.168.0.110")
			defer conn.Close(t.Context())
			got = append(got, mustQueryPg(t, conn, "SHOW cluster_name")...)
		}
		if slices.Sort(got); !slices.Equal(slices.Compact(got), want) {
			t.Fatalf("readers reach %q, want %q", got, want)
		}
	}
	readFrom("db1", "db2")

	t.Log("a switchover is called off, and a cut session frees its lock")
	locker, observer := mustConnectPg(t, client, farm.VIP4), mustConnectPg(t, client, "192.168.0.101")
	mustQueryPg(t, locker, "SELECT pg_advisory_lock(1)")
	isFree := func() bool {
		time.Sleep(time.Second)
		return mustQueryPg(t, observer, "SELECT pg_try_advisory_lock(1)")[0] == "t"
	}
	if isFree() {
		t.Fatal("the session has no lock")
	}
	r.sh("lb1", "ipvsd drain db1 --deadline 1s --wait; ipvsd enable db1 --wait")
	lab.Within(t, 35*time.Second, "the lock is free", isFree)
	locker.Close(t.Context())
	observer.Close(t.Context())

	load := startPgLoad(t, client)
	load.await("db1")
	r.runUntil("ipvsd enable")
	load.await("db2")
	readFrom("db2")
	r.sh("db1", pgRejoin)
	r.runRest()
	r.await("lb1", "ipvsd status")

	t.Log("db1 becomes a second primary")
	r.sh("db1", "runuser -u postgres -- psql -c 'SELECT pg_promote()'")
	time.Sleep(6 * time.Second)
	load.await("db2")

	t.Log("the check of db2 fails, but it still accepts writes")
	r.sh("db2", "runuser -u postgres -- psql -c 'ALTER ROLE ipvsd NOLOGIN'")
	load.await("db1")
	time.Sleep(2 * time.Second)
	acknowledged := load.stop()

	// The servers share the lab's clock. Rows of db2 that db1 got as a replica are the same text on both.
	var rows []string
	for _, address := range []string{"192.168.0.101", "192.168.0.102"} {
		conn := mustConnectPg(t, client, address)
		rows = append(rows, mustQueryPg(t, conn, "SELECT concat_ws(' ', extract(epoch FROM at), server, id) FROM writes")...)
		conn.Close(t.Context())
	}
	slices.Sort(rows)
	rows = slices.Compact(rows)
	var writers []string
	stored := map[string]int{}
	for _, row := range rows {
		fields := strings.Fields(row)
		writers = append(writers, fields[1])
		stored[fields[2]]++
	}
	if writers = slices.Compact(writers); !slices.Equal(writers, []string{"db1", "db2", "db1"}) {
		t.Errorf("the writes went to %q in turn, want db1, db2, db1:\n%s", writers, strings.Join(rows, "\n"))
	}
	for _, id := range acknowledged {
		if stored[id] != 1 {
			t.Errorf("the acknowledged write %s was made %d times", id, stored[id])
		}
	}
	t.Logf("%d writes, %d acknowledged", len(rows), len(acknowledged))
}

// pgLoad has two clients that write to the VIP. One keeps its connection until it fails, and one connects for each write.
type pgLoad struct {
	t      *testing.T
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu           sync.Mutex
	acknowledged []string
	latest       map[string]string // the server of each client's last write
}

func startPgLoad(t *testing.T, client *lab.Host) *pgLoad {
	ctx, cancel := context.WithCancel(t.Context())
	l := &pgLoad{t: t, cancel: cancel, latest: map[string]string{}}
	l.wg.Go(func() { l.write(ctx, client, "pooled", 100*time.Millisecond) })
	l.wg.Go(func() { l.write(ctx, client, "single", 700*time.Millisecond) })
	t.Cleanup(func() { l.stop() })
	return l
}

func (l *pgLoad) write(ctx context.Context, client *lab.Host, name string, pause time.Duration) {
	for n := 0; ctx.Err() == nil; time.Sleep(pause) {
		conn, err := connectPg(ctx, client, farm.VIP4)
		if err != nil {
			continue
		}
		for ; ; time.Sleep(pause) {
			n++
			id := fmt.Sprintf("%s-%d", name, n)
			servers, err := queryPg(ctx, conn, "INSERT INTO writes VALUES ('"+id+"') RETURNING server")
			if err != nil {
				break
			}
			l.mu.Lock()
			l.acknowledged, l.latest[name] = append(l.acknowledged, id), servers[0]
			l.mu.Unlock()
			if name == "single" {
				break
			}
		}
		conn.Close(ctx)
	}
}

// await waits until both clients have made a new write on this server.
func (l *pgLoad) await(server string) {
	l.t.Helper()
	l.mu.Lock()
	clear(l.latest)
	l.mu.Unlock()
	lab.Eventually(l.t, "both clients write to "+server, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.latest["pooled"] == server && l.latest["single"] == server
	})
}

// stop ends the clients and returns the ids of the acknowledged writes.
func (l *pgLoad) stop() []string {
	l.cancel()
	l.wg.Wait()
	return l.acknowledged
}

func connectPg(ctx context.Context, client *lab.Host, address string) (*pgconn.PgConn, error) {
	config, err := pgconn.ParseConfig("user=app dbname=postgres sslmode=disable connect_timeout=2 host=" + address)
	if err != nil {
		return nil, err
	}
	// After a timeout, pgconn needs the remote address, which a connection from client.DialContext may lack.
	config.DialFunc = func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = client.Do(func() (err error) {
			conn, err = (&net.Dialer{KeepAlive: -1}).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
	return pgconn.ConnectConfig(ctx, config)
}

// queryPg returns the first column of each row.
func queryPg(ctx context.Context, conn *pgconn.PgConn, query string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	result := conn.ExecParams(ctx, query, nil, nil, nil, nil).Read()
	var column []string
	for _, row := range result.Rows {
		column = append(column, string(row[0]))
	}
	return column, result.Err
}

func mustConnectPg(t *testing.T, client *lab.Host, address string) *pgconn.PgConn {
	t.Helper()
	conn, err := connectPg(t.Context(), client, address)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

func mustQueryPg(t *testing.T, conn *pgconn.PgConn, query string) []string {
	t.Helper()
	column, err := queryPg(t.Context(), conn, query)
	if err != nil {
		t.Fatal(err)
	}
	return column
}

// TestRecipeMariaDB: the check that init writes for port 3306 doesn't get the director blocked, and connect does.
// The role check of docs/databases.md follows read_only.
func TestRecipeMariaDB(t *testing.T) {
	r := newRecipe(t, "docs/databases.md", map[string]string{"db1": "web1", "lb1": "lb1"})
	r.rest = nil // the blocks are for PostgreSQL
	// MariaDB counts errors only for hosts whose names it resolves.
	r.sh("db1", `printf '%s\n' '192.168.0.103 lb1.example.org' '192.168.0.10 client.example.org' >>/etc/hosts
printf '%s;\n' "CREATE USER app IDENTIFIED BY 'secret'" 'GRANT ALL ON *.* TO app' >/run/init.sql
ipvsd realserver setup --vip 192.168.0.105`)
	// With chrt, the server sees a connection as early as it would on a processor of its own.
	r.serve("db1", "chrt -r 1 mariadbd --no-defaults --user=mysql --datadir=/var/lib/mysql --socket=/var/lib/mysql/socket"+
		" --skip-innodb --default-storage-engine=Aria --init-file=/run/init.sql --max-connect-errors=5 --"+
		strings.Join(databaseSettings(t, "tcp_keepalive_"), " --"))
	const login = "mariadb --no-defaults --connect-timeout 2 -u app -psecret -h "
	const tenChecks = 20 * time.Second
	r.await("db1", "test -S /var/lib/mysql/socket")
	r.sh("client", login+"192.168.0.101 -e 'SELECT 1'")
	r.sh("lb1", "rm /etc/ipvsd/ipvsd.toml; ipvsd init --vip 192.168.0.105:3306 --real 192.168.0.101; systemctl start ipvsd")
	time.Sleep(tenChecks)
	r.sh("client", login+"192.168.0.105 -e 'SELECT 1'")
	r.sh("lb1", login+"192.168.0.101 -e 'SELECT 1'")

	t.Log("a cut session frees its lock")
	const isFree = login + `192.168.0.101 -NBe "SELECT IS_FREE_LOCK('row')" | grep -x `
	r.serve("client", `sh -c "(echo \"SELECT GET_LOCK('row', 0);\"; sleep 100) | `+login+farm.VIP4+`"`)
	r.await("client", isFree+"0")
	time.Sleep(time.Second) // keepalives begin only when the client has acknowledged the answer
	r.sh("lb1", "ipvsd disable 192.168.0.101; ipvsd enable 192.168.0.101")
	time.Sleep(35 * time.Second)
	r.sh("client", isFree+"1")

	keys := append(databaseSettings(t, "request = ", "receive = "), `login = "app"`, `password_file = "/run/password"`)
	r.sh("lb1", "echo secret >/run/password; cp /etc/ipvsd/ipvsd.toml /run/init.toml\n"+
		"cat >>/etc/ipvsd/ipvsd.toml <<'EOF'\n"+strings.Join(keys, "\n")+"\nEOF\nipvsd probe -c /etc/ipvsd/ipvsd.toml port-3306")
	r.sh("client", login+"192.168.0.101 -e 'SET GLOBAL read_only = 1'")
	r.sh("lb1", "ipvsd probe -c /etc/ipvsd/ipvsd.toml port-3306 2>&1 | grep 'no row has'")

	r.sh("lb1", `sed 's/type = "mysql"/type = "connect"/' /run/init.toml >/etc/ipvsd/ipvsd.toml; systemctl restart ipvsd`)
	time.Sleep(tenChecks)
	r.sh("lb1", login+"192.168.0.101 -e 'SELECT 1' 2>&1 | grep 'is blocked'")
}

// databaseSettings returns the pieces of code in the text of docs/databases.md that have one of the prefixes.
func databaseSettings(t *testing.T, prefixes ...string) (found []string) {
	t.Helper()
	page := farm.ReadFile(t, "../../../docs/databases.md")
	for code := range strings.SplitSeq(page, "`") {
		if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(code, p) }) {
			found = append(found, code)
		}
	}
	return found
}
