package rollout

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"testing"
)

// FuzzUnpack tries the input as a packed step, and as the JSON in one. What is accepted has one text, and can be passed on unchanged.
func FuzzUnpack(f *testing.F) {
	packed, err := pack(stepRequest{Text: "[[virtual]]\n"})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(packed)
	f.Add([]byte(`{"from": "lb1", "text": "a\u0000\ud800", "Text": "b", "later": [1]}`))
	f.Fuzz(func(t *testing.T, input []byte) {
		var zipped bytes.Buffer
		w, _ := gzip.NewWriterLevel(&zipped, gzip.NoCompression)
		_, _ = w.Write(input)
		_ = w.Close()
		for _, packed := range [][]byte{input, zipped.Bytes()} {
			q, err := unpack(packed)
			if err != nil {
				continue
			}
			if string(q.Step.Text) != q.Text {
				t.Errorf("the step has the text %q, the request %q", q.Step.Text, q.Text)
			}
			packed, err = pack(q)
			if err != nil {
				t.Fatal(err)
			}
			again, err := unpack(packed)
			want, _ := json.Marshal(q)
			if got, _ := json.Marshal(again); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s became %s: %v", want, got, err)
			}
		}
	})
}
