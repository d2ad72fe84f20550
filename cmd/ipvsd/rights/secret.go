package rights

import (
	"io/fs"
	"os"
	"os/user"

	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// CreateSecret writes a line to a new file. If it runs as root, the file belongs to the user
// ipvsd, as which the Debian package runs the director.
func CreateSecret(path, text string) error {
	if _, err := os.Lstat(path); err == nil { // also where this user can't write
		return fs.ErrExist
	}
	uid, gid := DirectorOwner()
	return safefile.CreateFileAs(path, []byte(text+"\n"), 0o600, uid, gid)
}

// DirectorOwner returns the IDs of the package's user, or -1 if there is none or this process can't give it a file.
func DirectorOwner() (uid, gid int) {
	u, err := user.Lookup(DirectorUser)
	if err != nil || os.Geteuid() != 0 {
		return -1, -1
	}
	a := AccountOf(u)
	return a.UID, a.GID
}
