package config

import "github.com/ipvsd/ipvsd/director/table"

// Traits are the settings of a director that have no key. A TOML file gets the zero value. The loader of another
// program's file sets those that its users rely on.
type Traits struct {
	// BorrowsSysctls leaves the kernel's settings to the operator, and doesn't log them. The sysctls that move connections
	// and sessions are on only while a real server is dead, and tcp_timeout has no default.
	BorrowsSysctls bool

	KeepsHashBuckets   bool // a hash scheduler gets the weights and the order of the file, so that no client moves
	KeepsManualChanges bool // a change by ipvsadm lasts until the next reload, or until the real server changes its state
	KeepsVanished      bool // a real server whose machine is gone stays in the table
	IgnoresMissingVIP  bool // a real server that lacks the VIP keeps its weight

	// LoadsAnyFile lets a reload refuse a file only for a changed check that fails. Such a file is not tried again.
	LoadsAnyFile bool

	ForeignSyntax     bool // the file is not TOML: advice names no key, and ipvsd never writes it, so it has no trials
	MaintenanceByHost bool // a file in maintenance_dir names a host, with all its addresses, and never a real server
	LogsEachServer    bool // the log has a line for each real server that goes down, so their sum is no warning

	ReportsEdits bool   // each change of the file on disk is logged, also without auto_reload
	Callback     string // the program that runs after such a change; "": none

	StayAtStop map[table.ServiceKey]bool // the exceptions to CleanStop
}
