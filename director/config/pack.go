package config

import (
	"encoding/json"
	"errors"
)

// fileText is the content of a file when it was read.
type fileText struct {
	Path string `json:"path"`
	Text []byte `json:"text"`
}

// Pack returns the texts of the file and of those that it includes, for Unpack.
func (c *Config) Pack() json.RawMessage {
	packed, _ := json.Marshal(append([]fileText{{c.File, c.Text}}, c.includedTexts...)) // plain values
	return packed
}

// Unpack is like Load, with the texts that the files had for Pack.
func Unpack(path string, packed json.RawMessage) (*Config, []Warning, error) {
	here := thisMachine()
	here.starting = true
	r := newDiagnostics(path, here)
	if err := json.Unmarshal(packed, &r.packed); err != nil || len(r.packed) == 0 {
		return nil, nil, errors.New("the copy of the configuration is damaged")
	}
	return r.read(r.packed[0].Text, true)
}
