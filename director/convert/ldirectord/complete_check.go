package ldirectord

import (
	"cmp"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/ipvsd/ipvsd/checker"
)

// complete adds to the check of a real server what no key can say.
func (pl *checkChoice) complete(real netip.AddrPort, s *checker.Spec) {
	secret := func(name string) (string, checker.Secret) {
		i := pl.v.own(name)
		file, _ := filepath.Abs(pl.name) // it is only shown
		return file, checker.Secret(i.bytes(i.text))
	}
	if s.PasswordFile != "" {
		s.PasswordFile, s.Password = secret("passwd")
	}
	if s.SecretFile != "" {
		s.SecretFile, s.Secret = secret("secret")
	}
	switch s.Type {
	case checker.External:
		pl.completeCommand(real, s)
	case checker.FTP:
		s.Request = "/" + s.Request // not in the home directory of the login
	case checker.PgSQL:
		s.StartTLS, s.Insecure = true, true // if the server offers it
	case checker.POPS:
		s.Insecure = s.Login == ""
	case checker.SIP:
		pl.completeSIP(s)
	}
	s.AnyName = s.Uses("verify") && !s.Insecure
	s.Quirks = checker.Quirks{LWP: true, Lenient: true, MatchBytes: true, StepTimeout: true, SearchDomains: true, NASAddress: true, AsShell: true}
}

// perlBody runs a file of external-perl as the body of a function, among the modules and functions of ldirectord. Loading
// a module takes time, so the file gets only those that it names.
const perlBody = `use Socket; use POSIX qw(setsid :sys_wait_h); use Sys::Hostname; use Digest::MD5 qw(md5 md5_hex); ` +
	`sub ld_log { print "@_\n" } sub ld_debug {} ` +
	`{ my $file = shift; $0 = $file; open(my $in, "<", $file) or die "$file: $!\n"; my $text = join("", <$in>); ` +
	`eval "use LWP::UserAgent; use Net::HTTP" if $text =~ /LWP|HTTP::|URI/; ` +
	`eval "use IO::Socket; use IO::Select; use IO::Socket::INET6" if $text =~ /IO::/; ` +
	`eval "use Sys::Syslog" if $text =~ /syslog/i; ` +
	`$text =~ $_ and eval "use $_" for qw(Net::Ping Net::SMTP Mail::Send Socket6 Getopt::Long); ` +
	`*CORE::GLOBAL::exit = sub { CORE::exit($_[0] == 0 ? 0 : $_[0] % 256 || 1) }; ` +
	`sub { do($file =~ m{^/} ? $file : "./$file"); die $@ if $@ }->(@ARGV) }`

func (pl *checkChoice) completeCommand(real netip.AddrPort, s *checker.Spec) {
	if r, ok := pl.servers[real]; ok {
		s.RPort = r.written
	}
	if pl.forShell {
		s.Command = "/bin/sh\x00" + s.Command
	}
	if pl.v.own("checktype").text == "external-perl" {
		s.Command = strings.Join([]string{perl, "-e", perlBody, "--", strings.TrimPrefix(s.Command, perl+"\x00")}, "\x00")
	}
	s.Queue = "all" // scripts may rely on it, for example with one temporary file
	if pl.forks() {
		s.Queue = pl.v.label()
	}
}

func (pl *checkChoice) completeSIP(s *checker.Spec) {
	s.Status, s.Receive = "200", `^SIP/2.0 200 OK`
	if s.Login+s.Request == "" && pl.v.own("service") != nil {
		name, _ := os.Hostname() // Linux always has one
		s.Login = "ldirectord@" + cmp.Or(os.Getenv("HOSTNAME"), name)
	}
	if pl.v.host == "" {
		s.Protocol = "tcp"
	}
}
