package api

import (
	"crypto/sha256"
	"embed"
	"fmt"
	"net/http"
	"path"
	"strings"
	"sync"
)

// dashboardFiles contains the dashboard. It has no build step and loads nothing
// from other hosts.
//
//go:embed dashboard
var dashboardFiles embed.FS

// contentPolicy lets the page load only its own files, even if a name or a
// reason contains injected markup.
const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// kinds maps file extensions to media types. The MIME table of the host may
// differ.
var kinds = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// asset is one file of the dashboard.
type asset struct {
	kind, tag string
	plain     []byte
}

var assets = sync.OnceValue(func() map[string]asset {
	entries, err := dashboardFiles.ReadDir("dashboard")
	if err != nil {
		panic("api: " + err.Error())
	}
	out := make(map[string]asset, len(entries))
	for _, e := range entries {
		plain, err := dashboardFiles.ReadFile("dashboard/" + e.Name())
		if err != nil {
			panic("api: " + err.Error())
		}
		// The tag is weak, because it is the same for plain and compressed responses.
		out[e.Name()] = asset{kinds[path.Ext(e.Name())], fmt.Sprintf(`W/"%.16x"`, sha256.Sum256(plain)), plain}
	}
	return out
})

func serveAsset(w http.ResponseWriter, r *http.Request, name string) {
	a, ok := assets()[name]
	if !ok {
		http.NotFound(w, r)
		return
	}
	h := w.Header()
	h.Set("Content-Type", a.kind)
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cache-Control", "no-cache") // the browser must revalidate each time
	h.Set("ETag", a.tag)
	if strings.Contains(r.Header.Get("If-None-Match"), a.tag) {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	body, done := compressed(w, r)
	defer done()
	_, _ = body.Write(a.plain) // fails only if the client has disconnected
}
