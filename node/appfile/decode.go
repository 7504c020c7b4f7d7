package appfile

import (
	"errors"
	"slices"
)

// ErrTooLarge is the error of DecodeJSON and DecodeYAML for data with more values, or deeper ones, than an app file may have.
var ErrTooLarge = errors.New("it is too large for an app file")

// DecodeJSON parses UTF-8 text as Load parses a JSON file, and checks no key. An object becomes a map[string]any, a list
// a []any, and a text or a number a string. Null, true and false become nil.
func DecodeJSON(source []byte) (any, error) { return toData(parseJSON(source)) }

// DecodeYAML is DecodeJSON for a YAML file.
func DecodeYAML(source []byte) (any, error) { return toData(parseYAML(source)) }

func toData(v value, err error) (any, error) {
	switch {
	case errors.Is(err, errMany), errors.Is(err, errDeep):
		return nil, ErrTooLarge
	case err != nil:
		return nil, err
	}
	return v.data(), nil
}

func (v value) data() any {
	switch v.kind {
	case text, number:
		return v.word
	case list:
		items := make([]any, len(v.list))
		for i, item := range v.list {
			items[i] = item.data()
		}
		return items
	case object:
		fields := make(map[string]any, len(v.keys))
		for _, e := range v.keys {
			fields[e.key] = e.value.data()
		}
		return fields
	}
	return nil
}

// NormalizeKey returns a key in the spelling of Options: secret_env for secretEnv and secret-env.
func NormalizeKey(key string) string { return snake(key) }

// IsProgramKey reports whether a normalized key says what an app runs, serves or connects to. Every app has such a key.
func IsProgramKey(key string) bool {
	return key == "root" || key == "connect" || slices.Contains(scriptKeys(), key)
}
