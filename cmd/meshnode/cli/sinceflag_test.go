package cli

import (
	"errors"
	"testing"
	"time"
)

func TestTimeRangesAsPeopleTypeThem(t *testing.T) {
	now := time.Date(2027, 1, 10, 12, 0, 0, 0, time.FixedZone("", 3600))
	for typed, want := range map[[2]string]string{
		{"7d", "1d12h"}: "03 12:00 09 00:00", {"3:00", "03:10"}: "10 03:00 10 03:10", {"23:00", "01:00"}: "09 23:00 10 01:00",
		{"2027-01-01 03:00", "04:00"}: "01 03:00 01 04:00", {"yesterday", "yesterday"}: "09 00:00 10 00:00",
		{"2027-01-02 03:00:00 UTC", "1w ago"}: "02 04:00 03 12:00",
	} {
		since, errSince := parseSince(typed[0], now)
		until, err := parseSince(typed[1], now)
		got := since.at.In(now.Location()).Format("02 15:04 ") + until.rangeEnd(since.at).Format("02 15:04")
		if err = errors.Join(errSince, err); err != nil || got != want {
			t.Errorf("%q: got %s, want %s: %v", typed, got, want, err)
		}
	}
}
