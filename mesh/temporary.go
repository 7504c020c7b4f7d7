package mesh

import (
	"strings"
	"time"
)

// TemporaryMark precedes the eight random digits that end the ID of a temporary server, which may vanish at any moment.
const TemporaryMark = "tmp"

const temporaryRetention = time.Minute

// IsTemporary reports whether id identifies a temporary server.
func IsTemporary(id string) bool {
	digits, marked := strings.CutPrefix(id[strings.LastIndexByte(id, '-')+1:], TemporaryMark)
	return marked && len(digits) == 8
}

// IsTemporary reports whether the member is a temporary server.
func (m Member) IsTemporary() bool { return IsTemporary(m.ID) }

// IsGone reports whether the member is not expected back.
func (m Member) IsGone() bool { return m.Status == Left || (m.Status == Failed && m.IsTemporary()) }

// memberRetention returns how long a member stays listed after it has failed or left: a day (keepGone), unless it is temporary.
func memberRetention(m Member) time.Duration {
	if m.IsTemporary() {
		return temporaryRetention
	}
	return keepGone
}
