package cli

import (
	"testing"
	"time"

	"meshnode/node/portable/api"
)

// TestMain sets a time zone, because a missing conversion does not show in UTC.
func TestMain(m *testing.M) {
	time.Local = time.FixedZone("IST", 5*3600+1800)
	m.Run()
}

func TestSinceIsLocalUnlessItNamesAZone(t *testing.T) {
	for given, want := range map[string]string{
		"2026-01-31":                "2026-01-30 18:30:00",
		"2026-01-31 12:00:00":       "2026-01-31 06:30:00",
		"2026-01-31T12:00:00":       "2026-01-31 06:30:00",
		"2026-01-31T12:00:00Z":      "2026-01-31 12:00:00",
		"2026-01-31T12:00:00-02:00": "2026-01-31 14:00:00",
	} {
		var since sinceFlag
		if err := since.Set(given); err != nil || since.at.UTC().Format(time.DateTime) != want {
			t.Errorf("%s: got %v, %v; want %s UTC", given, since.at.UTC(), err, want)
		}
	}
}

func TestLogsShowLocalTime(t *testing.T) {
	line := api.LogLine{Time: time.Date(2026, 1, 31, 20, 0, 0, 0, time.UTC), Node: "web-1", App: "api", Stream: api.StreamOut, Text: "x"}
	preview := line
	preview.Kind = api.KindPreview
	const want = "2026-02-01 01:30:00 api|*@web-1 | x\n"
	online(t, &fakeNode{lines: []api.LogLine{preview, line}}).expect(t, "logs -timestamp", exitDone, want, "found: "+want)
}
