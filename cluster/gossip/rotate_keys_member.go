package gossip

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"slices"
)

// rotationMember carries out the steps of a key rotation on this director, at
// the request of the director on which Rotate runs. It carries out a step that
// can't be undone only if its key file shows that the previous step was done.
//
// The new key is encrypted for one process (X25519, AES-GCM) inside the
// encrypted message. An eavesdropper who has the old key can't read the new
// one. A man in the middle who has the old key could.
type rotationMember struct {
	ring *Keyring
	log  *slog.Logger
	own  *ecdh.PrivateKey // new at each start
}

func newRotationMember(r *Keyring, log *slog.Logger) (*rotationMember, error) {
	own, err := ecdh.X25519().GenerateKey(rand.Reader)
	return &rotationMember{ring: r, log: log, own: own}, err
}

// The steps of a rotation. A request has their first letter.
const (
	stepReady   = "ready"
	stepInstall = "install"
	stepUse     = "use"
	stepDrop    = "drop"
)

// The first byte of a reply. After refused follows the reason as text.
const (
	refused byte = 0
	done    byte = 1
)

// keyState is a director's progress in a rotation.
type keyState struct {
	keys []Key
	next string // fingerprint of the new key of an unfinished rotation; "": none
	to   *ecdh.PublicKey
}

const pointSize = 32

// encode returns: public key 32 | length 1, next | number of keys 1, then
// length 1 and fingerprint for each key.
func (s keyState) encode() []byte {
	b := append(s.to.Bytes(), byte(len(s.next)))
	b = append(append(b, s.next...), byte(len(s.keys)))
	for _, k := range s.keys {
		b = append(append(b, 2*fingerprintSize), k.String()...)
	}
	return b
}

// decodeKeyState ignores the keys: the key file decides what the director can do.
func decodeKeyState(b []byte) (s keyState, err error) {
	if len(b) < pointSize {
		return keyState{}, errShort
	}
	if s.to, err = ecdh.X25519().NewPublicKey(b[:pointSize]); err != nil {
		return keyState{}, err
	}
	next, _, ok := cutField(b[pointSize:])
	if !ok {
		return keyState{}, errShort
	}
	s.next = string(next)
	return s, nil
}

// reply carries out a step that a director requests and returns the reply.
func (r *rotationMember) reply(q request) []byte {
	if len(q.body) == 0 {
		return nil
	}
	body := q.body[1:]
	key := string(body[:min(len(body), 2*fingerprintSize)]) // a later version may append fields
	answer := []byte{done}
	var err error
	switch q.body[0] {
	case stepReady[0]:
		var s keyState
		if s, err = r.stand(); err == nil {
			answer = append(answer, s.encode()...)
		}
	case stepInstall[0]:
		var k Key
		var anew bool
		if k, anew, err = r.open(body); err == nil {
			err = r.install(k, anew, q.from)
		}
	case stepUse[0]:
		err = r.use(key, q.from)
	case stepDrop[0]:
		err = r.drop(key, q.from)
	default:
		err = errors.New("this version of ipvsd does not support that step")
	}
	if err != nil {
		answer = append([]byte{refused}, err.Error()...)
	}
	return answer[:min(len(answer), maxQuestion)]
}

// stand returns this director's progress. It returns an error if this director
// can't take part in a rotation.
func (r *rotationMember) stand() (keyState, error) {
	f, err := r.ring.readMatchingFile()
	return keyState{keys: f.keys, next: f.next, to: r.own.PublicKey()}, err
}

// install accepts the new key for decryption. anew abandons another unfinished
// rotation.
func (r *rotationMember) install(k Key, anew bool, from string) error {
	return r.carryOut(stepInstall, k.String(), from, func(f keyFile) (keyFile, error) {
		if f.next != "" && f.next != k.String() && !anew {
			return f, fmt.Errorf("a rotation to key %s isn't finished here", f.next)
		}
		if f.next != k.String() && sameRing(f.keys, []Key{k}) {
			return f, nil // this rotation is already finished here
		}
		if !slices.Contains(f.keys, k) {
			if len(f.keys) == maxKeys {
				return f, fmt.Errorf("%d keys are in use here; remove those that no director needs", maxKeys)
			}
			f.keys = append(slices.Clone(f.keys), k)
		}
		f.next = k.String()
		return f, nil
	})
}

// use makes the new key the one that encrypts.
func (r *rotationMember) use(key, from string) error {
	return r.carryOut(stepUse, key, from, func(f keyFile) (keyFile, error) {
		k, err := f.underWay(key)
		if err != nil {
			return f, err
		}
		rest := slices.DeleteFunc(slices.Clone(f.keys), func(o Key) bool { return o == k })
		f.keys = append([]Key{k}, rest...)
		return f, nil
	})
}

// drop removes all keys except the new one.
func (r *rotationMember) drop(key, from string) error {
	return r.carryOut(stepDrop, key, from, func(f keyFile) (keyFile, error) {
		k, err := f.underWay(key)
		if err != nil {
			return f, err
		}
		if f.keys[0] != k {
			return f, fmt.Errorf("key %s isn't used for encryption here yet", key)
		}
		f.keys, f.next = []Key{k}, ""
		return f, nil
	})
}

// underWay returns the new key if this director is in the rotation to it, or
// has finished that rotation.
func (f keyFile) underWay(key string) (Key, error) {
	k, ok := f.find(key)
	switch {
	case !ok:
		return Key{}, fmt.Errorf("key %s isn't installed here", key)
	case f.next != key && (f.next != "" || f.keys[0] != k):
		return Key{}, fmt.Errorf("this director no longer takes part in the rotation to key %s", key)
	}
	return k, nil
}

func (r *rotationMember) carryOut(step, key, from string, to func(keyFile) (keyFile, error)) error {
	err := r.ring.rewrite(to)
	if err != nil {
		r.log.Warn("cluster key rotation: step refused", "step", step, "key", key, "asked_by", from, "err", err)
		return err
	}
	r.log.Info("cluster key rotation: step done", "step", step, "key", key, "asked_by", from)
	return nil
}

// seal encrypts a key, and whether to start a new rotation, for the process
// with the public key to. The result is this process's public key (32 bytes)
// followed by the ciphertext.
func (r *rotationMember) seal(to *ecdh.PublicKey, k Key, anew bool) ([]byte, error) {
	box, err := r.box(to, r.own.PublicKey(), to)
	if err != nil {
		return nil, err
	}
	text := append(k[:], 0)
	if anew {
		text[len(k)] = 1
	}
	return box.Seal(r.own.PublicKey().Bytes(), nil, text, nil), nil
}

func (r *rotationMember) open(b []byte) (k Key, anew bool, err error) {
	if len(b) < pointSize {
		return Key{}, false, errShort
	}
	from, err := ecdh.X25519().NewPublicKey(b[:pointSize])
	if err != nil {
		return Key{}, false, err
	}
	box, err := r.box(from, from, r.own.PublicKey())
	if err != nil {
		return Key{}, false, err
	}
	text, err := box.Open(nil, nil, b[pointSize:], nil)
	if err != nil || len(text) < len(k)+1 {
		return Key{}, false, errors.New("the new key was encrypted for a different ipvsd process; try again")
	}
	copy(k[:], text)
	return k, text[len(k)] == 1, nil
}

// box returns the cipher for messages between this process and other, in the
// direction from → to.
func (r *rotationMember) box(other, from, to *ecdh.PublicKey) (cipher.AEAD, error) {
	shared, err := r.own.ECDH(other)
	if err != nil {
		return nil, err
	}
	secret, err := hkdf.Key(sha256.New, shared, bytes.Join([][]byte{from.Bytes(), to.Bytes()}, nil), "ipvsd cluster rotate", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
