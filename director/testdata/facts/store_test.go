package director

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/reload/gate"
)

// TestStoreFacts writes $FACTS.gob and $FACTS.txt. The script store runs it in the tree of a release.
func TestStoreFacts(t *testing.T) {
	now := &gate.Now{}
	new(filler).fill(reflect.ValueOf(now).Elem())

	var encoded bytes.Buffer
	if err := gob.NewEncoder(&encoded).Encode(now); err != nil { // as in Director.Facts
		t.Fatal(err)
	}
	if err := os.WriteFile(os.Getenv("FACTS")+".gob", encoded.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}

	fields := map[string]string{}
	listFields(fields, "Now", reflect.ValueOf(now))
	var text []byte
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		text = fmt.Appendf(text, "%s = %s\n", field, fields[field])
	}
	if err := os.WriteFile(os.Getenv("FACTS")+".txt", text, 0o644); err != nil {
		t.Fatal(err)
	}
}

// filler gives each field a distinct value other than zero. Booleans are true, and maps and slices get one entry.
type filler struct {
	small int // counts the values of one byte
	large int // counts the others
}

func (f *filler) fill(v reflect.Value) {
	f.large++
	n := 1000 + f.large
	addr := netip.MustParseAddr(fmt.Sprint("2001:db8::", n))
	for _, value := range []any{time.Unix(int64(n), 0).UTC(), addr, netip.AddrPortFrom(addr, uint16(n)), netip.PrefixFrom(addr, 128)} {
		if v.Type() == reflect.TypeOf(value) {
			v.Set(reflect.ValueOf(value))
			return
		}
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(f.value(v.Type().Elem()).Addr())
	case reflect.Struct:
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() || field.Type.Kind() != reflect.Pointer { // a private one may form a cycle
				f.fill(accessField(v, i))
			}
		}
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(f.value(v.Type().Key()), f.value(v.Type().Elem()))
	case reflect.Slice:
		v.Set(reflect.Append(v, f.value(v.Type().Elem())))
	case reflect.Array:
		f.fill(v.Index(0))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString(fmt.Sprint("text", n))
	case reflect.Int8, reflect.Uint8:
		f.small++
		v.Set(reflect.ValueOf(f.small).Convert(v.Type()))
	default:
		v.Set(reflect.ValueOf(n).Convert(v.Type()))
	}
}

func (f *filler) value(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	f.fill(v)
	return v
}
