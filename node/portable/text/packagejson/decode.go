package packagejson

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"

	"meshnode/node/portable/text/plaintext"
)

// Decode fills the struct that fields points to. A value of another type than its field counts as absent.
func Decode(text []byte, fields any) error {
	err := json.Unmarshal(plaintext.ToUTF8(text), fields)
	mismatch, isMismatch := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case !isMismatch:
		return err
	case mismatch.Field == "":
		return errors.New(`it is not a JSON object; write one, like {"name": "shop"}`)
	}
	return nil // Unmarshal has gone on with the other fields
}

// Strings is an object such as scripts or dependencies, without its comments and the values that are not text.
type Strings map[string]string

// UnmarshalJSON accepts any value.
func (s *Strings) UnmarshalJSON(text []byte) error {
	var values map[string]any
	_ = json.Unmarshal(text, &values) // another type has no entries
	*s = make(Strings)
	for key, value := range values {
		word, isText := value.(string)
		if isText && !strings.HasPrefix(key, "//") {
			(*s)[key] = word
		}
	}
	return nil
}

// DevEngines is the key devEngines. Each of its values is a tool, or a list of alternatives.
type DevEngines map[string]any

// FindRange returns the versions that are allowed for a tool of a kind such as "runtime" or "packageManager", or "".
func (d DevEngines) FindRange(kind, name string) string {
	tools, isList := d[kind].([]any)
	if !isList {
		tools = []any{d[kind]}
	}
	var ranges []string
	for _, tool := range tools {
		keys, _ := tool.(map[string]any)
		version, _ := keys["version"].(string)
		if keys["name"] == name {
			ranges = append(ranges, cmp.Or(version, "*"))
		}
	}
	return strings.Join(ranges, " || ")
}
