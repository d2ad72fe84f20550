//go:build futureversion

package override

import "bytes"

// later is a record of a future version, for the compatibility tests in
// test/scenario/cluster.
const later = `{"wish":"pause","real":"192.0.2.9:80","until":"noon"}`

func extendFile(text []byte) []byte {
	text = bytes.Replace(text, []byte(`"version": 1,`), []byte(`"version": 9, "more": true,`), 1)
	return bytes.Replace(text, []byte("\"records\": [\n"), []byte("\"records\": [\n"+later+",\n"), 1)
}

func extendPage(page []byte) []byte {
	if len(page) > 1 {
		page = append(page, ',')
	}
	return append(page, later...)
}
