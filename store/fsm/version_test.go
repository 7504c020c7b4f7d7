package fsm

import (
	"flag"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var recordsFields = flag.Bool("record-fields", false, "write the fields of this version as the released ones")

const releasedFieldsFile = "testdata/released-fields.txt"

func TestOnlyFieldsThatAreSetNeedTheirVersion(t *testing.T) {
	type inner struct {
		Old    string
		New    bool     `since:"18"`
		Newest []string `since:"19"`
	}
	type outer struct {
		Direct  inner
		List    []inner
		ByName  map[string]*inner
		private []*inner // as in spec.Apps
		Group   inner    `since:"18"`
	}

	for name, tt := range map[string]struct {
		value outer
		want  byte
	}{
		"nothing":        {outer{}, 0},
		"old fields":     {outer{Direct: inner{Old: `"New":true`}, ByName: map[string]*inner{"New": nil}}, 0},
		"a new field":    {outer{Direct: inner{New: true}}, 18},
		"in a list":      {outer{List: []inner{{}, {New: true}}}, 18},
		"in a map":       {outer{ByName: map[string]*inner{"a": {Newest: []string{"x"}}, "b": {New: true}}}, 19},
		"unexported":     {outer{private: []*inner{{New: true}}}, 18},
		"in a new group": {outer{Group: inner{Old: "x"}}, 18},
	} {
		if got := findNewestField(reflect.ValueOf(&tt.value)); got != tt.want {
			t.Errorf("%s: got version %d, want %d", name, got, tt.want)
		}
	}
}

// A server of the last release halts at a field that it does not know. So no field gets into the log without a version.
func TestNewFieldsNameTheirVersion(t *testing.T) {
	fields := make(map[string]reflect.StructField)
	collectFields(reflect.TypeFor[Command](), fields)
	collectFields(reflect.TypeFor[storedState](), fields)

	if *recordsFields {
		recordFields(t, fields)
	}
	text, err := os.ReadFile(releasedFieldsFile)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Fields(string(text))

	for name, field := range fields {
		since := readSince(field)
		isNew := since > releasedVersion && since <= version
		if !slices.Contains(released, name) && !isNew {
			t.Errorf(`%s is new: raise version beyond %d, and give the field that number as its tag "since"`, name, releasedVersion)
		}
		if isNew && field.Tag.Get("json") != "" && !strings.Contains(field.Tag.Get("json"), ",omitzero") {
			t.Errorf("%s needs omitzero, or the last release would meet it in every frame", name)
		}
	}
	for _, name := range released {
		if _, exists := fields[name]; !exists {
			t.Errorf("%s is gone, but logs hold it", name)
		}
	}
}

// collectFields adds the stored fields below typ, by their type and key. What is below a field with a version has that version.
func collectFields(typ reflect.Type, fields map[string]reflect.StructField) {
	if slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, typ.Kind()) {
		collectFields(typ.Elem(), fields)
	}
	if typ.Kind() != reflect.Struct {
		return
	}

	for field := range typ.Fields() {
		key, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if key == "" {
			key = field.Name
		}

		name := typ.Name() + "." + key
		_, isKnown := fields[name]
		if isKnown || key == "-" || !field.IsExported() {
			continue
		}

		fields[name] = field
		if readSince(field) <= releasedVersion {
			collectFields(field.Type, fields)
		}
	}
}

func recordFields(t *testing.T, fields map[string]reflect.StructField) {
	t.Helper()
	var lines []string
	for name := range fields {
		lines = append(lines, name+"\n")
	}
	slices.Sort(lines)

	err := os.WriteFile(releasedFieldsFile, []byte(strings.Join(lines, "")), 0o644)
	if err != nil {
		t.Fatal(err)
	}
}
