package gossip

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/memberlist"
)

// Key is a shared secret for AES-256-GCM. It prints as its fingerprint.
type Key [32]byte

const (
	maxKeys         = 8 // more than a rotation needs
	fingerprintSize = 4
)

// String returns the key's fingerprint, never the key: a short hash that is safe to
// show and log.
func (k Key) String() string {
	sum := sha256.Sum256(append([]byte("ipvsd cluster key fingerprint\x00"), k[:]...))
	return hex.EncodeToString(sum[:fingerprintSize])
}

// Format prevents all verbs from printing the key.
func (k Key) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, k.String()) }

func newKey() Key {
	var k Key
	_, _ = rand.Read(k[:]) // never fails, according to its documentation
	return k
}

// GenerateKey returns a line for the key file: 32 random bytes in base64.
func GenerateKey() string { return newKey().line() }

// line returns the secret itself in base64. Use it only to write the key file.
func (k Key) line() string { return base64.StdEncoding.EncodeToString(k[:]) }

// ParseKey parses a line that GenerateKey returned.
func ParseKey(s string) (Key, error) {
	b, err := base64.StdEncoding.DecodeString(s)
	switch {
	case err != nil:
		return Key{}, errors.New("not base64") // don't include err: its offset reveals something about the key
	case len(b) != len(Key{}):
		return Key{}, fmt.Errorf("%d bytes instead of %d", len(b), len(Key{}))
	case Key(b) == Key{}:
		return Key{}, errors.New("all zeros")
	}
	return Key(b), nil
}

// Keyring holds the keys in use. The first key encrypts what this director
// sends; received packets may be encrypted with any of them.
type Keyring struct {
	mu   sync.Mutex          // serializes changes of ring and file; readers rely on memberlist's lock
	file string              // the key file; "": none
	ring *memberlist.Keyring // nil: no encryption
}

func newKeyring(keys []Key, file string) (*Keyring, error) {
	r := &Keyring{file: file}
	if len(keys) == 0 {
		return r, nil
	}
	first := keys[0] // memberlist keeps the slice
	var err error
	if r.ring, err = memberlist.NewKeyring(nil, first[:]); err != nil {
		return nil, err
	}
	r.set(keys)
	return r, nil
}

// Keys returns the keys in use, the encrypting one first.
func (r *Keyring) Keys() []Key {
	if r.ring == nil {
		return nil
	}
	var keys []Key
	for _, k := range r.ring.GetKeys() {
		keys = append(keys, Key(k))
	}
	return keys
}

// errNoKeys: turning on encryption would cut off the directors that have no key
// yet, so a rotation can't do it.
var (
	errNoFile = errors.New("no key file: a restart would lose the new key; set [cluster] key_file")
	errNoKeys = errors.New("this cluster runs without a cluster key: stop all directors, give them the same key file and start them again")
)

// Load replaces the keys in use with those of a key file. Later rotations
// rewrite this file. The warnings are those of ReadKeyFile.
func (r *Keyring) Load(path string) (warnings []string, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ring == nil {
		return nil, errNoKeys
	}
	f, warnings, err := readKeyFile(path)
	if err == nil {
		r.file = path
		r.set(f.keys)
	}
	return warnings, err
}

// read reads the key file. The caller holds the lock.
func (r *Keyring) read() (keyFile, error) {
	switch {
	case r.ring == nil:
		return keyFile{}, errNoKeys
	case r.file == "":
		return keyFile{}, errNoFile
	}
	f, _, err := readKeyFile(r.file)
	return f, err
}

// readMatchingFile reads the key file and checks that it has the keys in use. Otherwise a
// rotation would apply an edit of the file that was not loaded yet. During a
// rotation the file may differ, since several directors may share it.
func (r *Keyring) readMatchingFile() (keyFile, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f, err := r.read()
	if err == nil && f.next == "" && !sameRing(f.keys, r.Keys()) {
		err = unloaded(r.file)
	}
	return f, err
}

func unloaded(file string) error {
	return fmt.Errorf("%s contains different keys from those in use; reload the director (SIGHUP) first", file)
}

// rewrite changes the key file and then the ring. The file is first, so that a
// process that ends in between restarts with all keys that the other directors
// may use.
func (r *Keyring) rewrite(to func(keyFile) (keyFile, error)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	have, err := r.read()
	if err != nil {
		return err
	}
	want, err := to(have)
	if err != nil {
		return err
	}
	// If directors share one key file, another one may have made this change
	// already. Then the file is ahead of the ring.
	same := slices.Equal(have.keys, want.keys)
	if !same && !sameRing(have.keys, r.Keys()) {
		return unloaded(r.file)
	}
	if !same || have.next != want.next {
		if err := want.write(r.file); err != nil {
			return err
		}
	}
	r.set(want.keys)
	return nil
}

// sameRing reports whether two lists have the same keys and the same encrypting
// key.
func sameRing(a, b []Key) bool {
	return len(a) == len(b) && a[0] == b[0] && !slices.ContainsFunc(a, func(k Key) bool { return !slices.Contains(b, k) })
}

// set replaces the keys in use. The first one encrypts. memberlist's methods return
// errors only for keys of a wrong length and for removing the first one.
func (r *Keyring) set(keys []Key) {
	for _, k := range keys {
		_ = r.ring.AddKey(k[:])
	}
	r.use(keys[0])
	for _, k := range r.Keys() {
		if !slices.Contains(keys, k) {
			r.remove(k)
		}
	}
}

func (r *Keyring) use(k Key) { _ = r.ring.UseKey(k[:]) }

// remove moves the key to the end of the ring before it removes it:
// memberlist's RemoveKey shifts the keys behind it within a slice that may be
// in use to decrypt a packet. While the key is moved, a later key encrypts for
// an instant; this can't happen with the two keys of a rotation.
func (r *Keyring) remove(k Key) {
	keys := r.Keys()
	for _, later := range slices.Backward(keys[slices.Index(keys, k)+1:]) {
		r.use(later)
	}
	r.use(keys[0])
	_ = r.ring.RemoveKey(k[:])
}
