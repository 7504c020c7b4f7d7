package supervisor

import (
	"reflect"
	"strings"
	"testing"
)

// Other versions read these records, so renaming a field must not change its key.
func TestStoredKeysAreExplicit(t *testing.T) {
	var check func(typ reflect.Type)
	check = func(typ reflect.Type) {
		switch kind := typ.Kind(); {
		case kind == reflect.Pointer || kind == reflect.Slice || kind == reflect.Map:
			check(typ.Elem())
		case kind == reflect.Struct && strings.HasPrefix(typ.PkgPath(), "meshnode/"):
			for _, f := range reflect.VisibleFields(typ) {
				key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
				if key == "" && f.IsExported() && !f.Anonymous {
					t.Errorf("%s.%s has no key", typ, f.Name)
				}
				if key != "-" { // which is not stored
					check(f.Type)
				}
			}
		}
	}
	for _, record := range []any{workerRecord{}, inactiveRecord{}, monitorRecord{}} {
		check(reflect.TypeOf(record))
	}
}
