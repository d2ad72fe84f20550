package keepalived

import "github.com/ipvsd/ipvsd/director/convert"

// HasVirtualServer reports whether a file, or one that it includes, has a virtual_server.
func HasVirtualServer(file convert.File, opts convert.Options) bool {
	im := &importer{opts: opts}
	src := &source{im: im, vars: make(map[string][]statement)}
	src.read(file)
	return len(im.tree(src.out).all("virtual_server")) > 0
}
