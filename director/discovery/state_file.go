package discovery

import (
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

type storedList struct {
	Source config.Discover `json:"source"`
	List
}

// Stored returns the lists that the director saved in its state directory.
func Stored(dir string) (Lists, error) {
	lists := Lists{}
	stored, err := state.Load[[]storedList](state.Discovered, dir)
	for _, s := range stored {
		s.Error = escape.Excerpt(s.Error) // earlier releases stored it whole
		lists[s.Source] = s.List
	}
	return lists, err
}

// encode returns the content of the file.
func (l Lists) encode() state.Content {
	stored := []storedList{}
	for d, list := range l {
		stored = append(stored, storedList{d, list})
	}
	return state.JSON(stored, "")
}
