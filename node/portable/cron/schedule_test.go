package cron

import (
	"testing"
	"time"
)

func TestScheduleIsDueOnce(t *testing.T) {
	at := func(minutes int) time.Time { return time.Date(2026, 5, 5, 12, minutes, 0, 0, time.UTC) }
	if !IsDue("@hourly", at(59), at(60)) || IsDue("@hourly", at(60), at(119)) {
		t.Error("Due must count a time at the end of the period, and none at its beginning")
	}
	for _, never := range []string{"nonsense", "0 0 30 2 *"} {
		if IsDue(never, at(0), at(1e6)) {
			t.Errorf("%q is due", never)
		}
	}
}

func TestScheduleComesOnceWhenTheClocksChange(t *testing.T) {
	for _, c := range [][3]string{ // all times are in UTC
		{"TZ=Europe/Berlin 30 2 * * *", "2026-03-28 00:00", "28 01:30, 29 01:00, 30 00:30, "},
		{"TZ=Europe/Berlin 30 2 * * *", "2026-10-24 00:00", "24 00:30, 25 00:30, 26 01:30, "},
		{"TZ=Europe/Berlin 30 2 * * *", "2026-10-25 01:10", "26 01:30, 27 01:30, 28 01:30, "},
		{"TZ=Europe/Berlin 0 3 * * *", "2026-10-24 00:00", "24 01:00, 25 02:00, 26 02:00, "},
		{"TZ=Europe/Berlin 0 2,3 * * *", "2026-03-29 00:00", "29 01:00, 30 00:00, 30 01:00, "},
		{"TZ=Europe/Berlin 0 */60 * * * *", "2026-10-24 23:30", "25 00:00, 25 01:00, 25 02:00, "},
		{"CRON_TZ=America/New_York 30 1 * * *", "2026-10-31 00:00", "31 05:30, 01 05:30, 02 06:30, "},
		{"TZ=America/Santiago @daily", "2026-09-05 00:00", "05 04:00, 06 04:00, 07 03:00, "},
		{"TZ=Europe/Berlin 0 12 1 1,7 *", "2026-02-01 00:00", "01 10:00, 01 11:00, 01 10:00, "},
	} {
		at, err := time.Parse("2006-01-02 15:04", c[1])
		got := ""
		for range 3 {
			at = FindNext(c[0], at)
			got += at.Format("02 15:04, ")
		}
		if got != c[2] || err != nil {
			t.Errorf("%q: got %s%v", c, got, err)
		}
	}
}

func TestEitherDayFieldIsEnough(t *testing.T) {
	saturday := time.Date(2027, 1, 2, 12, 0, 0, 0, time.UTC)
	for pattern, day := range map[string]int{"0 3 15 * mon": 4, "0 3 3 * fri": 3, "TZ=UTC 0 0 3 L * 2": 5, "0 3 15 * *": 15, "0 3 * * 5": 8,
		"0 3 ? * 5": 8, "0 3 */2 * mon": 11, "0 3 8-14 * */7": 10, "@weekly": 3} {
		got := FindNext(pattern, saturday)
		if got.YearDay() != day || got.Year() != 2027 {
			t.Errorf("%s is due at %s, want January %d", pattern, got, day)
		}
	}
}
