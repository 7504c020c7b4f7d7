package appfile

import (
	"errors"
	"slices"
)

// ErrTooLarge is returned by DecodeJSON and DecodeYAML for input that exceeds an app file's limits on value count or nesting depth.
var ErrTooLarge = errors.New("it is too large for an app file")

// DecodeJSON parses UTF-8 text with the same lenient parser as Load, but does not validate keys. Objects become map[string]any, lists
// []any, and both strings and numbers string. Null, true and false become nil.
func DecodeJSON(source []byte) (any, error) { return convertParsed(parseJSON(source)) }

// DecodeYAML is DecodeJSON for a YAML file.
func DecodeYAML(source []byte) (any, error) { return convertParsed(parseYAML(source)) }

func convertParsed(v value, err error) (any, error) {
	switch {
	case errors.Is(err, errMany), errors.Is(err, errDeep):
		return nil, ErrTooLarge
	case err != nil:
		return nil, err
	}
	return v.toAny(), nil
}

func (v value) toAny() any {
	switch v.kind {
	case text, number:
		return v.word
	case list:
		items := make([]any, len(v.list))
		for i, item := range v.list {
			items[i] = item.toAny()
		}
		return items
	case object:
		fields := make(map[string]any, len(v.keys))
		for _, e := range v.keys {
			fields[e.key] = e.value.toAny()
		}
		return fields
	}
	return nil
}

// NormalizeKey returns a key in the spelling of Options: secret_env for secretEnv and secret-env.
func NormalizeKey(key string) string { return toSnakeCase(key) }

// IsProgramKey reports whether a normalized key specifies what an app runs, serves or connects to. Every app has such a key.
func IsProgramKey(key string) bool {
	return key == "root" || key == "connect" || slices.Contains(scriptKeys(), key)
}
