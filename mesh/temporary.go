package mesh

import (
	"strings"
	"time"
)

// TemporaryMark appears in a temporary server's ID, between the last dash and the eight random digits.
const TemporaryMark = "tmp"

// ProtocolLevel is the level of the peer protocol that this version supports. It is advertised in Member.Forwards.
const ProtocolLevel = minTemporaryLevel

const minTemporaryLevel = 4

const temporaryRetention = time.Minute

// IsTemporary reports whether id identifies a temporary server.
func IsTemporary(id string) bool {
	digits, marked := strings.CutPrefix(id[strings.LastIndexByte(id, '-')+1:], TemporaryMark)
	return marked && len(digits) == 8
}

// IsTemporary reports whether the member may vanish at any moment.
func (m Member) IsTemporary() bool { return IsTemporary(m.ID) }

// IsGone reports whether the member is not expected back.
func (m Member) IsGone() bool { return m.Status == Left || m.Status == Failed && m.IsTemporary() }

// SupportsTemporary reports whether the member's meshnode version recognizes temporary servers.
func (m Member) SupportsTemporary() bool { return m.Forwards >= minTemporaryLevel }

// memberRetention returns how long a member stays listed after it has failed or left.
func memberRetention(m Member) time.Duration {
	if m.IsTemporary() {
		return temporaryRetention
	}
	return keepGone
}
