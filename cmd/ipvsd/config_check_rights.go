package main

import (
	"context"
	"os"
	"os/user"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/rights"
	"github.com/ipvsd/ipvsd/director/config"
)

// directorRights returns the rights that ipvsd.service gives to the director. They are those of
// this process if it isn't root, or if there is no such unit.
func directorRights(ctx context.Context) config.Rights {
	if os.Geteuid() != 0 {
		return config.Rights{}
	}
	return rightsOf(rights.Unit(ctx))
}

// callerIsLimited reports whether this process is neither root's nor that of the director's user. Members of the
// director's group may control it, but can't read its secrets.
func callerIsLimited() bool {
	if os.Geteuid() == 0 {
		return false
	}
	u, err := user.Lookup(rights.DirectorUser)
	return err != nil || u.Uid != strconv.Itoa(os.Geteuid())
}

// rightsOf returns the rights for properties of a unit, as systemctl shows them.
func rightsOf(properties string) config.Rights {
	var r config.Rights
	value := func(key string) string {
		_, after, _ := strings.Cut(properties, key+"=")
		text, _, _ := strings.Cut(after, "\n")
		return text
	}
	if u, err := user.Lookup(value("User")); err == nil && u.Uid != "0" {
		if group, err := user.LookupGroup(value("Group")); err == nil {
			u.Gid = group.Gid
		}
		r.Run = func(check func()) {
			if rights.RunAs(rights.AccountOf(u), check) != nil {
				check() // as root, whose file it is
			}
		}
	}
	if strings.Contains(properties, "ProtectHome=yes") {
		r.Hidden = append(r.Hidden, "/home", "/root", "/run/user")
	}
	if strings.Contains(properties, "PrivateTmp=yes") {
		r.Hidden = append(r.Hidden, "/tmp", "/var/tmp")
	}
	return r
}
