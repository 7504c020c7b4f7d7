package cli

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// sinceFlag is a moment: so long ago, or a local time.
type sinceFlag struct {
	at time.Time
	// isTimeOfDay: no date was given. isDay: no time was given.
	isTimeOfDay, isDay bool
}

func (f *sinceFlag) String() string { return "" }

func (f *sinceFlag) Set(v string) (err error) {
	*f, err = parseMoment(v, time.Now())
	return err
}

var daysAgo = regexp.MustCompile(`^(\d{1,4}(?:\.\d+)?)([dw])(.*)$`)

func parseMoment(text string, now time.Time) (sinceFlag, error) {
	text = strings.TrimSpace(text)
	ago := strings.TrimSuffix(text, " ago")
	if m := daysAgo.FindStringSubmatch(ago); m != nil {
		count, _ := strconv.ParseFloat(m[1], 64) // the pattern has checked it
		ago = fmt.Sprintf("%fh%s", count*map[string]float64{"d": 24, "w": 7 * 24}[m[2]], m[3])
	}
	if d, err := time.ParseDuration(ago); err == nil && d >= 0 {
		return sinceFlag{at: now.Add(-d)}, nil
	}
	written, isUTC := strings.CutSuffix(text, " UTC") // as status and events print it
	if isUTC {
		now = now.UTC()
	}
	today := now.Format(time.DateOnly)
	written = strings.NewReplacer("today", today, "yesterday", now.AddDate(0, 0, -1).Format(time.DateOnly), " ", "T").Replace(written)
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, written, now.Location()); err == nil {
			return sinceFlag{at: t, isDay: layout == time.DateOnly}, nil
		}
		if t, err := time.ParseInLocation(layout, today+"T"+written, now.Location()); err == nil {
			if t.After(now) {
				t = t.AddDate(0, 0, -1)
			}
			return sinceFlag{at: t, isTimeOfDay: true}, nil
		}
	}
	return sinceFlag{}, fmt.Errorf("%q is no time; give one like 10m, 7d, 03:00, yesterday or '2026-01-31 12:00'", text)
}

// findEnd takes the moment as the end of a range: a day counts whole, and a time of day is the first after the beginning.
func (f *sinceFlag) findEnd(since time.Time) time.Time {
	if f.isDay {
		return f.at.AddDate(0, 0, 1)
	} else if !f.isTimeOfDay || since.IsZero() {
		return f.at
	}
	year, month, day := since.In(f.at.Location()).Date()
	end := time.Date(year, month, day, f.at.Hour(), f.at.Minute(), f.at.Second(), 0, f.at.Location())
	if end.Before(since) {
		return end.AddDate(0, 0, 1)
	}
	return end
}
