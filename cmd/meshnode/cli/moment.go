package cli

import (
	"errors"
	"fmt"
	"time"

	"meshnode/cmd/meshnode/display/layout"
)

// momentFlag is a flag.Value for a second in the past. It is zero unless the flag is given.
type momentFlag struct{ time.Time }

func (f *momentFlag) String() string { return "" }

func (f *momentFlag) Set(text string) (err error) {
	f.Time, err = parseMoment(text, time.Now())
	return err
}

func parseMoment(text string, now time.Time) (time.Time, error) {
	parsed, err := parseSince(text, now)
	switch {
	case err != nil:
		return time.Time{}, fmt.Errorf("%q is not a valid time; give one like 14:59, '10 minutes ago' or '2026-01-31 14:59:30 UTC'", text)
	case parsed.dateOnly:
		return time.Time{}, errors.New("add the time of day, as in 'yesterday 14:59'")
	case parsed.at.After(now):
		return time.Time{}, fmt.Errorf("%s is in the future; if you mean another zone, add it, as in '14:59 +02:00'",
			formatMoment(parsed.at))
	}
	return parsed.at.Truncate(time.Second), nil
}

// formatMoment writes what -at reads.
func formatMoment(t time.Time) string {
	_, offset := t.Zone()
	if offset == 0 {
		return t.Format(time.DateTime) + " UTC"
	}
	return t.Format(time.DateTime + " -07:00")
}

// describeMoment adds the distance, which shows a wrong day or zone at a glance.
func describeMoment(t time.Time) string {
	return fmt.Sprintf("%s (%s ago)", formatMoment(t), layout.HumanDuration(max(time.Since(t).Seconds(), 0)))
}
