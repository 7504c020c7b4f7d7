package redisinfo

import "strings"

// Info has the fields of a reply by name.
type Info map[string]string

// Parse returns no fields for an empty text.
func Parse(text string) Info {
	info := make(Info)
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		info[name] = value
	}
	return info
}

// HasKeys reports whether any of the instance's databases has a key.
func (info Info) HasKeys() bool {
	for _, value := range info {
		if strings.HasPrefix(value, "keys=") {
			return true
		}
	}
	return false
}

// IsReplica reports whether the instance has been told to follow another, which need not answer.
func (info Info) IsReplica() bool { return info["role"] == "slave" }
