package mesh

import (
	"strings"
	"time"
)

// TemporaryMark stands between the last dash of a temporary server's identity and its eight random digits.
const TemporaryMark = "tmp"

// Level is what this release understands of its peers; see Member.Forwards.
const Level = levelOfTemporary

const levelOfTemporary = 4

// keepTemporary is how long a temporary member is remembered after it has failed or left.
const keepTemporary = time.Minute

// IsTemporary reports whether an identity is that of a temporary server.
func IsTemporary(id string) bool {
	digits, marked := strings.CutPrefix(id[strings.LastIndexByte(id, '-')+1:], TemporaryMark)
	return marked && len(digits) == 8
}

// IsTemporary reports whether the member may vanish at any moment.
func (m Member) IsTemporary() bool { return IsTemporary(m.ID) }

// IsGone reports whether the member is not expected back.
func (m Member) IsGone() bool { return m.Status == Left || m.Status == Failed && m.IsTemporary() }

// KnowsTemporary reports whether the member's release tells temporary servers from others.
func (m Member) KnowsTemporary() bool { return m.Forwards >= levelOfTemporary }

// rememberedFor is how long a member stays in the roster after it has failed or left.
func rememberedFor(m Member) time.Duration {
	if m.IsTemporary() {
		return keepTemporary
	}
	return keepGone
}
