package discovery

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// fileName is the name of the file in [director] state_dir.
const fileName = "discovered.json"

type storedList struct {
	Source config.Discover `json:"source"`
	List
}

// Stored returns the lists that the director saved in its state directory.
func Stored(dir string) (Lists, error) {
	lists := Lists{}
	f, err := host.OpenRegular(filepath.Join(dir, fileName))
	if errors.Is(err, fs.ErrNotExist) {
		return lists, nil
	}
	if err != nil {
		return lists, err
	}
	defer f.Close()
	var stored []storedList
	if err := json.NewDecoder(f).Decode(&stored); err != nil {
		return lists, fmt.Errorf("read %s: %v", f.Name(), err)
	}
	for _, s := range stored {
		s.Error = host.Excerpt(s.Error) // earlier releases stored it whole
		lists[s.Source] = s.List
	}
	return lists, nil
}

// write replaces the file in dir. Only its owner can read it, because a URL may
// have a secret.
func (l Lists) write(dir string) error {
	stored := []storedList{}
	for d, list := range l {
		stored = append(stored, storedList{d, list})
	}
	data, err := json.Marshal(stored)
	if err != nil {
		return err
	}
	return host.WriteFile(filepath.Join(dir, fileName), append(data, '\n'), 0o600)
}
