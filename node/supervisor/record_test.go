package supervisor

import (
	"reflect"
	"strings"
	"testing"
)

// Other versions read these records, so renaming a field must not change its key.
func TestStoredKeysAreExplicit(t *testing.T) {
	var check func(of reflect.Type)
	check = func(of reflect.Type) {
		switch kind := of.Kind(); {
		case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map:
			check(of.Elem())
		case kind == reflect.Struct && strings.HasPrefix(of.PkgPath(), "meshnode/"):
			for _, f := range reflect.VisibleFields(of) {
				if key, _, _ := strings.Cut(f.Tag.Get("json"), ","); key == "" && f.IsExported() && !f.Anonymous {
					t.Errorf("%s.%s has no key", of, f.Name)
				}
				check(f.Type)
			}
		}
	}
	for _, record := range []any{workerRecord{}, resting{}, monitorRecord{}} {
		check(reflect.TypeOf(record))
	}
}
