package fsm

import (
	"reflect"
	"strconv"
)

// The versions of frames. Every older one stays readable, because logs hold it: an absent field means what it meant before.
const (
	oldestVersion byte = 1
	// releasedVersion is written wherever it suffices, so that servers of the last release keep working beside this one.
	releasedVersion byte = 17
	// version is the newest one. A field that the last release lacks has it in a tag, like `since:"18"`.
	version byte = 18
)

// Version returns the version of frames that a server must read to apply the command.
func (c Command) Version() int { return int(chooseVersion(c)) }

// chooseVersion returns the oldest version that may be written, and has every field that is set in content.
func chooseVersion(content any) byte {
	if version == releasedVersion { // no field has a tag
		return version
	}
	return max(releasedVersion, findNewestField(reflect.ValueOf(content)))
}

// findNewestField returns the highest tag "since" among the fields that are set, or 0.
func findNewestField(v reflect.Value) (newest byte) {
	switch v.Kind() {
	case reflect.Pointer:
		return findNewestField(v.Elem())
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			newest = max(newest, findNewestField(v.Index(i)))
		}
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			newest = max(newest, findNewestField(entries.Value()))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if !value.IsZero() {
				newest = max(newest, readSince(field), findNewestField(value))
			}
		}
	default:
	}
	return newest
}

func readSince(field reflect.StructField) byte {
	since, _ := strconv.ParseUint(field.Tag.Get("since"), 10, 8) // 0 without the tag; TestNewFieldsNameTheirVersion checks the others
	return byte(since)
}
