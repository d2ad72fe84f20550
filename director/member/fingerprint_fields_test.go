package member

import (
	"hash/crc32"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

// notHashed are the ends of the paths of the fields that the fingerprint leaves out, with all that they contain.
var notHashed = strings.Fields(`
	.Comment .Line .Hooks .Email .HTTP3 .HeldByAll .Shielded .Origin .Answered .Complete .ListsNothing
	.Source .Own .Near .Check.SNAT .Spec.SNAT .NAT .Password .Secret .UnsignedFirst`)

// leaves calls visit for each field of v that has no fields itself. It gives each pointer and each list one element.
func leaves(v reflect.Value, path string, visit func(path string, v reflect.Value)) {
	switch {
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		leaves(v.Elem(), path, visit)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		leaves(v.Index(0), path, visit)
	case v.Kind() == reflect.Struct && v.Type().PkgPath() != "net/netip":
		for i := range v.NumField() {
			if field := v.Type().Field(i); field.IsExported() {
				leaves(v.Field(i), path+"."+field.Name, visit)
			}
		}
	default:
		visit(path, v)
	}
}

// fill gives a field a value that depends only on its path.
func fill(path string, v reflect.Value) {
	n := byte(crc32.ChecksumIEEE([]byte(path)) | 2)
	addr := netip.AddrFrom4([4]byte{192, 0, 2, n})
	switch v.Interface().(type) {
	case netip.Addr:
		v.Set(reflect.ValueOf(addr))
	case netip.AddrPort:
		v.Set(reflect.ValueOf(netip.AddrPortFrom(addr, 80)))
	case bool:
		v.SetBool(true)
	default:
		if v.Kind() == reflect.String {
			v.SetString(path)
		} else {
			v.Set(reflect.ValueOf(n).Convert(v.Type()))
		}
	}
}

// fingerprintWith returns the fingerprint of a virtual service in which the chosen fields are filled.
func fingerprintWith(chosen func(path string) bool) uint64 {
	var cfg config.Config
	leaves(reflect.ValueOf(&cfg.Virtuals).Elem(), "", func(path string, v reflect.Value) {
		if chosen(path) {
			fill(path, v)
		}
	})
	return fingerprint(&cfg)
}

// TestFingerprintKnowsEachField fails for a new field, until it is in the fingerprint or in notHashed.
func TestFingerprintKnowsEachField(t *testing.T) {
	empty := fingerprintWith(func(string) bool { return false })
	leaves(reflect.ValueOf(new(config.Virtual)).Elem(), "", func(path string, _ reflect.Value) {
		if strings.HasSuffix(path, "Default") {
			return // see TestFingerprintIgnoresDefaults
		}
		want := !slices.ContainsFunc(notHashed, func(end string) bool { return strings.Contains(path+".", end+".") })
		if got := fingerprintWith(func(p string) bool { return p == path }) != empty; got != want {
			t.Errorf("%s is in the fingerprint: %t, want %t", path, got, want)
		}
	})
}
