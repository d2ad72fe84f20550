package director

import (
	"fmt"
	"net/netip"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/reload/preview"
)

// TestReleasedFacts decodes the facts of the last release, as `ipvsd plan` does while that release still runs.
// gob silently drops a field that has been renamed or removed.
//
// In testdata/facts, VERSION.gob has the bytes, and VERSION.txt the fields that the release put into them.
// Names in lower case are private and are not sent. If you rename such a field, rename it in VERSION.txt, too.
// If nothing reads a field any longer, delete its line there.
func TestReleasedFacts(t *testing.T) {
	list, err := os.ReadFile("../test/internal/builds/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(list)), "\n")
	version, _, _ := strings.Cut(lines[len(lines)-1], " ")
	expectFactsArrive(t, version)
}

func expectFactsArrive(t *testing.T, version string) {
	now, err := preview.DecodeFacts(readStoredFacts(t, version, ".gob"))
	if err != nil {
		t.Fatal(err)
	}
	arrived := map[string]string{}
	listFields(arrived, "Now", reflect.ValueOf(now))
	sent := strings.TrimSpace(string(readStoredFacts(t, version, ".txt")))
	for line := range strings.SplitSeq(sent, "\n") {
		field, want, _ := strings.Cut(line, " = ")
		got, ok := arrived[field]
		if !ok {
			t.Errorf("%s does not arrive; was it renamed or removed?", field)
		} else if got != want {
			t.Errorf("%s = %s, want %s", field, got, want)
		}
	}
}

func readStoredFacts(t *testing.T, version, extension string) []byte {
	t.Helper()
	data, err := os.ReadFile("testdata/facts/" + version + extension)
	if err != nil {
		t.Fatalf("%v; run director/testdata/facts/store %s, and commit its files", err, version)
	}
	return data
}

// listFields adds each value in v to fields, by its path. A map must have at most one entry.
func listFields(fields map[string]string, path string, v reflect.Value) {
	switch value := v.Interface().(type) {
	case time.Time, netip.Addr, netip.AddrPort, netip.Prefix:
		fields[path] = fmt.Sprint(value)
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			listFields(fields, path, v.Elem())
		}
	case reflect.Struct:
		addressable := reflect.New(v.Type()).Elem()
		addressable.Set(v)
		for i := range v.NumField() {
			listFields(fields, path+"."+v.Type().Field(i).Name, accessField(addressable, i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			listFields(fields, path+"[key]", key)
			listFields(fields, path+"[value]", value)
		}
	case reflect.Slice:
		for i := range v.Len() {
			listFields(fields, fmt.Sprintf("%s[%d]", path, i), v.Index(i))
		}
	case reflect.Array:
		withoutMethods := reflect.ArrayOf(v.Len(), v.Type().Elem())
		fields[path] = fmt.Sprintf("%x", v.Convert(withoutMethods))
	default:
		fields[path] = fmt.Sprintf("%#v", v) // ignores String methods, whose wording may change
	}
}

// accessField returns a struct's field for reading and writing, even if it is private, like those of pool.History.
func accessField(v reflect.Value, i int) reflect.Value {
	field := v.Field(i)
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
