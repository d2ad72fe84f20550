// Package keepalived imports keepalived.conf as keepalived 2.2 reads it. A virtual_server becomes a [[virtual]], or one
// for each address of its group. All vrrp_instances together become one [cluster], because ipvsd elects directors and
// not single addresses; each instance or sync group becomes a [[group]] if there are several.
//   - preprocess.go: includes, comments, long lines, files that are too large; variables.go: also ~SEQ; block.go:
//     blocks and @conditions
//   - virtual_server.go: also scheduler, persistence, sorry_server, inhibit_on_failure and a missing protocol;
//     real_server.go: weight, method, limits, port; server_group.go: virtual_server_group, ranges of addresses, and how
//     many there can be; quorum.go: min_up
//   - read_checkers.go: what is in each checker, such as HTTP_GET or MISC_CHECK; check_section.go: their times, retries
//     and ports, servers without a checker, and which check becomes the common one in [virtual.check]
//   - vrrp_instances.go: priorities, preemption, profile, virtual addresses, interfaces; director_addresses.go: join
//   - routes_and_rules.go: virtual_routes and virtual_rules, and the address that gets them
//   - tracks.go: tracked scripts, processes and interfaces; role_hooks.go: the notify programs of VRRP
//   - mail_and_hooks.go: [email], and the notify programs of virtual and real servers
//   - connection_sync.go: lvs_sync_daemon, lvs_timeouts and lvs_flush_on_stop
//   - unsupported_keywords.go: keywords without a counterpart, and what the operator is told; read_values.go: how
//     numbers, times, yes and no, and commands are read
package keepalived

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// importer holds the state of one import.
type importer struct {
	notes
	opts  convert.Options
	files []convert.File // in the order of reading, including included files
	doc   emit.Document

	groups   map[string]*node     // virtual_server_groups by name
	keys     map[string]*node     // virtual servers that are already written
	members  int                  // how many of them come from groups
	names    map[string]bool      // their names
	virtuals map[netip.Addr]*node // virtual servers, or entries of their groups, by address
	leftover []string             // comments that belong to no table of the output

	realCount int   // of all virtual servers that are written
	groupMark int64 // the firewall mark for the next group; 0: without nftables_ipvs

	handMarks map[string]bool // no group gets one of these

	initNotifies bool // rs_init_notifies
	client       clientCertificate

	alerts alerts
	cut    bool // the files were not read to their end
	mixed  bool // a real server has another address family than its virtual server
}

// Convert imports keepalived.conf. Several files are read as one.
func Convert(files []convert.File, opts convert.Options) convert.Result {
	im := &importer{
		opts:     opts,
		files:    files[:len(files):len(files)],
		groups:   make(map[string]*node),
		keys:     make(map[string]*node),
		names:    make(map[string]bool),
		virtuals: make(map[netip.Addr]*node),
	}
	src := &source{im: im, vars: make(map[string][]statement)}
	for _, f := range files {
		src.read(f)
	}
	root := im.tree(src.out)
	users := checkUsers(root)
	im.root(root)
	convert.RemoveWhereNeeded(&im.doc)
	return convert.Result{Doc: &im.doc, Notes: convert.Sort(im.Notes, im.files), CheckUsers: users}
}

// checkUsers returns the user of each MISC_CHECK.
func checkUsers(root *node) (users []string) {
	var byDefault string
	for _, global := range root.all("global_defs") {
		byDefault = cmp.Or(global.last("script_user").arg(0), byDefault)
	}
	for _, virtual := range root.all("virtual_server") {
		for _, real := range virtual.all("real_server") {
			for _, check := range real.all("MISC_CHECK") {
				users = append(users, cmp.Or(check.last("user").arg(0), byDefault))
			}
		}
	}
	slices.Sort(users)
	return slices.Compact(users)
}

// root handles the top-level blocks. It converts the virtual servers first,
// because [cluster] depends on their addresses.
func (im *importer) root(root *node) {
	vrrp := cluster{
		importer: im, global: root.all("global_defs"), instances: root.all("vrrp_instance"), syncs: root.all("vrrp_sync_group"),
		scripts: root.all("vrrp_script"), processes: root.all("vrrp_track_process"),
	}
	if len(root.body) > 0 { // comments above the first statement are about the whole file
		im.doc.Comment(root.body[0].Above...)
		root.body[0].Above = nil
	}
	for _, n := range root.all("virtual_server_group") {
		im.group(n)
	}
	im.client = im.readSSL(root.all("SSL"))
	im.mail(vrrp.global)
	im.groupMark, im.handMarks = im.firstGroupMark(vrrp.global), handMarks(root)
	im.initNotifies = enabled(inner(vrrp.global, "rs_init_notifies"))
	for _, n := range root.body {
		switch n.key() {
		case "virtual_server":
			im.service(n)
		case "virtual_server_group":
			im.leftover = append(im.leftover, n.comments()...) // the comments of its entries are written with the entries
		case "SSL":
			im.leftover = append(im.leftover, n.allComments()...)
		case "global_defs", "vrrp_instance", "vrrp_sync_group", "vrrp_script", "vrrp_track_process":
		default:
			im.drop(n, topWords)
			im.leftover = append(im.leftover, n.allComments()...)
		}
	}
	vrrp.globals()
	vrrp.write()
	if len(vrrp.instances) > 0 || len(im.opts.Directors) > 0 { // otherwise keepalived may still move the VIPs
		im.noteStopScripts()
	}
	im.doc.Comment(append(im.leftover, root.allComments()...)...)
}
