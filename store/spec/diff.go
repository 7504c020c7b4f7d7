package spec

import (
	"encoding/json"
	"maps"
	"slices"
)

// Difference is one key in which two apps differ.
type Difference struct {
	// Key is the dotted JSON path, such as restart.max or env.PORT.
	Key string
	// From and To are the values as JSON, or empty if absent. A list counts as one value.
	From, To string
}

// Diff returns the keys in which two apps differ, sorted.
func Diff(from, to App) []Difference {
	if a, err := json.Marshal(from); err == nil { // most apps of a large file are unchanged
		if b, err := json.Marshal(to); err == nil && string(a) == string(b) {
			return nil
		}
	}
	before, after := from.flattenJSON(), to.flattenJSON()
	all := maps.Clone(before)
	maps.Copy(all, after)
	var out []Difference
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if before[key] != after[key] {
			out = append(out, Difference{Key: key, From: before[key], To: after[key]})
		}
	}
	return out
}

func (a App) flattenJSON() map[string]string {
	out := make(map[string]string)
	var walk func(path string, text json.RawMessage)
	walk = func(path string, text json.RawMessage) {
		var object map[string]json.RawMessage // null decodes as an object without keys
		if json.Unmarshal(text, &object) != nil {
			out[path] = string(text)
			return
		}
		for key, inner := range object {
			if path != "" {
				key = path + "." + key
			}
			walk(key, inner)
		}
	}
	if text, err := json.Marshal(a); err == nil {
		walk("", text)
	}
	return out
}
