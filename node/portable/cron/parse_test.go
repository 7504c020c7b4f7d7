package cron

import (
	"testing"
	"time"
)

// Cron expressions that PM2 accepts are accepted here, with the same meaning.
func TestClock(t *testing.T) {
	from := time.Date(2026, 12, 19, 19, 0, 30, 0, time.UTC)
	for text, want := range map[string]string{
		"0 4 * * *": "2026-12-20T04:00:00Z", "*/2 * * * * *": "2026-12-19T19:00:32Z", "@daily": "2026-12-20T00:00:00Z",
		"0 0 L * *": "2026-12-31T00:00:00Z", "*/60 * * * *": "2026-12-19T20:00:00Z", "0 */24 * * *": "2026-12-20T00:00:00Z", "*/60 */24 */31 */12 *": "2027-01-01T00:00:00Z", "0 4 * * */7": "2026-12-20T04:00:00Z",
		"*/60 * * * * *": "2026-12-19T19:01:00Z", " 0 0,*/24  * * * ": "2026-12-20T00:00:00Z",
	} {
		c, err := Parse(text)
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		if got := c.Next(from).Format(time.RFC3339); got != want {
			t.Errorf("%q: %s, want %s", text, got, want)
		}
	}
	for _, text := range []string{"", "0", "*/61 * * * *", "*/0 * * * *", "0 */25 * * *", "0 0 0 * * * *", "60 * * * *", "every day"} {
		if c, err := Parse(text); err == nil {
			t.Errorf("%q: %v", text, c.Next(from))
		}
	}
}
