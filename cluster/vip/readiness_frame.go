package vip

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
)

// Sealed returns a signed answer to a readiness query, with an encrypted report. Anyone may ask, but only directors can read it.
func (f HolderFrame) Sealed(own [6]byte, key, report []byte) HolderFrame {
	f.Answer = true
	f.sealed = string(reportCipher(key).Seal(nil, nil, report, nil))
	return f.Signed(own, key)
}

// Open returns the report of a Sealed answer, if Verify accepts the answer.
func (s *HolderSocket) Open(f HolderFrame, keys [][]byte) (report []byte, ok bool) {
	if _, signed := s.Verify(f, keys); !signed {
		return nil, false
	}
	for _, key := range keys {
		if report, err := reportCipher(key).Open(nil, nil, []byte(f.sealed), nil); err == nil {
			return report, true
		}
	}
	return nil, false
}

// reportCipher derives a key of its own, so that strangers can't make a director encrypt with the key of the cluster's messages.
func reportCipher(key []byte) cipher.AEAD {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("ipvsd readiness\x00"))
	block, _ := aes.NewCipher(mac.Sum(nil))        // the length is valid
	aead, _ := cipher.NewGCMWithRandomNonce(block) // it fails only for other ciphers
	return aead
}
