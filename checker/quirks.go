package checker

// Quirks make a check ask and judge as another program does, where that can lead to another verdict. They have no key.
type Quirks struct {
	LWP           bool // HTTP is spoken as by libwww-perl, see http_lwp.go
	Lenient       bool // a dialogue asks no more, and accepts no less, than Perl's module for its protocol
	MatchBytes    bool // a pattern is compared with bytes; in simpletcp with each line alone, and in LDAP only with the name
	StepTimeout   bool // the timeout of a dialogue begins again with each request
	SearchDomains bool // a short DNS name is completed with each search domain of this machine
	NASAddress    bool // a RADIUS request has the director's address, by which a server may know it
	AsShell       bool // a command runs gently, see command.Command, and fails if it can't be found
}
