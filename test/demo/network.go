package demo

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	vip            = "192.168.0.105"
	clientAddress  = "192.168.0.1" // also the gateway, which the directors use as witness
	webServerCount = 3

	loadb1Address = "192.168.0.111"
	loadb2Address = "192.168.0.112"
)

// configFile is the configuration file of both directors. The defaults of name and listen come
// from the host's name and addresses.
const configFile = `[cluster]
join = ["192.168.0.111:7946", "192.168.0.112:7946"]
key_file = "/etc/ipvsd/cluster.key"
interface = "eth0"

[check]
type = "http"
request = "/ldirector.html"
receive = "Test Page"
interval = "2s"
timeout = "2s"

[[virtual]]
name = "web"
address = "192.168.0.105:80"
scheduler = "mh"                 # both directors choose the same real server for
                                 # a connection, so even new ones survive
scheduler_flags = ["mh-port"]
  [[virtual.real]]
  address = "192.168.0.101"
  [[virtual.real]]
  address = "192.168.0.102"
  [[virtual.real]]
  address = "192.168.0.103"

[[virtual]]
name = "chat"                    # connections that live for hours
address = "192.168.0.105:5222"
scheduler = "mh"
scheduler_flags = ["mh-port"]
  [virtual.check]
  type = "connect"
  [[virtual.real]]
  address = "192.168.0.102"
  [[virtual.real]]
  address = "192.168.0.103"
`

const (
	testPage   = "<html><body>Test Page</body></html>\n"
	brokenPage = "<html><body>Sorry, the database is gone.</body></html>\n"
)

// network is the demo's network: the hosts and their programs.
type network struct {
	stage  *stage
	dir    string // in the lab's /run; it disappears with the lab
	exe    string
	vip    string
	config string // configuration file of all directors

	client *lab.Host
	router *lab.Host // nil: all hosts are in one subnet
	webs   []*webServer
	lbs    []*director

	setup  string // output of `realserver setup` on the first web server
	keygen string // output of `cluster keygen`
}

func (f *network) webURL() string      { return "http://" + f.vip + "/" }
func (f *network) chatAddress() string { return f.vip + ":5222" }

// build makes a cluster with one active director, or with several behind a router.
func (f *network) build(scale bool) {
	var err error
	f.exe, err = os.Executable()
	f.must(err)
	f.dir, err = os.MkdirTemp("/run", "ipvsd-demo-")
	f.must(err)
	f.stage.Cleanup(func() { os.RemoveAll(f.dir) })

	net := lab.New(f.stage)
	directors := 2
	host := func(name string, number int) *lab.Host { return net.Host(name, fmt.Sprintf("192.168.0.%d/24", number)) }
	if scale {
		directors, host = 4, net.Behind
		f.vip, f.config = scaleVIP, scaleConfig
		f.client, f.router = net.Routed()
	} else {
		f.vip, f.config = vip, configFile
		f.client = host("client", 1)
	}
	for i := range webServerCount {
		name := fmt.Sprintf("web%d", i+1)
		w := f.web(host(name, 101+i), name)
		printed := w.host.Run(f.exe, "realserver", "setup", "--vip", f.vip, "--persist=false")
		if i == 0 {
			f.setup = printed
		} else {
			w.host.Echo("tcp", ":5222", name)
		}
		f.webs = append(f.webs, w)
	}
	for i := range directors {
		f.lbs = append(f.lbs, f.daemon(host(fmt.Sprintf("loadb%d", i+1), 111+i)))
	}
	f.keygen = f.lbs[0].host.Run(f.exe, "cluster", "keygen", "-o", keyPath)
	for _, d := range f.lbs[1:] {
		d.write(keyPath, f.lbs[0].read(keyPath), 0o600)
	}
}

func (f *network) must(err error) {
	if err != nil {
		f.stage.Fatalf("demo: %v", err)
	}
}

// webServer is a web server: nginx with its own files.
type webServer struct {
	name  string
	addr  string // address and port as in the status table
	dir   string
	net   *network
	host  *lab.Host
	nginx *lab.Proc
}

const nginxConf = `daemon off;
user root;
worker_processes 1;
pid %[1]s/nginx.pid;
error_log %[1]s/error.log;
events { worker_connections 256; }
http {
	access_log off;
	default_type text/html;
	server {
		listen 80;
		root %[1]s/htdocs;
		add_header X-Server %[2]s;
	}
}
`

// web starts nginx on a host. The host gets a private /var/lib, because nginx and ipvsd keep
// persistent files there, at the same path on every host.
func (f *network) web(h *lab.Host, name string) *webServer {
	h.Private("/var/lib")
	f.must(h.Do(func() error { return os.Mkdir("/var/lib/nginx", 0o755) }))
	w := &webServer{name: name, addr: h.Addr("4").String() + ":80", net: f, host: h, dir: filepath.Join(f.dir, name)}
	f.must(os.MkdirAll(filepath.Join(w.dir, "htdocs"), 0o755))
	w.write("nginx.conf", fmt.Sprintf(nginxConf, w.dir, name))
	w.write("htdocs/index.html", "<html><body>This is "+name+".</body></html>\n")
	w.page(testPage)
	w.start()
	return w
}

func (w *webServer) write(file, text string) {
	w.net.must(os.WriteFile(filepath.Join(w.dir, file), []byte(text), 0o644))
}

// page replaces the page that the health check requests.
func (w *webServer) page(text string) { w.write("htdocs/ldirector.html", text) }

func (w *webServer) start() {
	nginx, err := programPath("nginx")
	w.net.must(err)
	w.nginx = w.host.Start(nginx, "-p", w.dir, "-c", filepath.Join(w.dir, "nginx.conf"), "-e", filepath.Join(w.dir, "error.log"))
}

// kill kills nginx and its workers.
func (w *webServer) kill() {
	w.net.must(syscall.Kill(-w.nginx.PID(), syscall.SIGKILL))
	_ = w.nginx.Wait(5 * time.Second) // an error is expected, because the process was killed
}

// logTo writes the logs of the directors, for a demo that failed.
func (f *network) logTo(w io.Writer) {
	for _, d := range f.lbs {
		for _, p := range d.procs {
			fmt.Fprintf(w, "\nThe log of %s (pid %d):\n%s", d.name, p.PID(), p.Output())
		}
	}
}
