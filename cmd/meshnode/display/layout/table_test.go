package layout

import (
	"strings"
	"testing"
)

func TestTextsForPeople(t *testing.T) {
	for _, tt := range [][2]string{
		{HumanDuration(-1), "0s"}, {HumanDuration(59.9), "59s"}, {HumanDuration(60), "1m0s"}, {HumanDuration(3600), "1h0m"},
		{HumanDuration(7380), "2h3m"}, {HumanDuration(86400), "1d0h"}, {HumanDuration(446400), "5d4h"}, {HumanSeconds(1.5), "1.5s"},
		{HumanBytes(1023), "1023B"}, {HumanBytes(1024), "1.0KiB"}, {HumanBytes(1<<20 - 1), "1.0MiB"}, {HumanBytes(3 << 29), "1.5GiB"},
		{HumanShare(0.256), "26%"}, {HumanRate(9.94), "9.9"}, {HumanRate(9.96), "10"}, {Plural(0, "app"), "0 apps"},
		{Plural(1, "app"), "1 app"}, {Shorten("abcdef", 6), "abcdef"}, {Shorten("abcdef", 5), "ab…ef"},
		{WrapAfter("x: ", "aa bb cc ddd", 8), "x: aa bb\n   cc\n   ddd\n"},
	} {
		if tt[0] != tt[1] {
			t.Errorf("got %q, want %q", tt[0], tt[1])
		}
	}
}

func TestTableFitsTheScreen(t *testing.T) {
	const whole = "app          N  zone\nabcdefghij  12  z\n"
	for width, want := range map[int]string{
		0: whole, 20: whole, 19: "app          N\nabcdefghij  12\n", 13: "app         N\nabcd…ghij  12\n",
		1: "app        N\nabcd…hij  12\n",
	} {
		table := NewTable("app", ">N", "zone")
		table.Row("abcdefghij", "12", "z")
		if got := table.Fit(width, "zone").String(); got != want {
			t.Errorf("width %d: got %q, want %q", width, got, want)
		}
	}
}

func TestOneLongCellDoesNotWidenOtherRows(t *testing.T) {
	long := strings.Repeat("x", 500)
	table := NewTable("what", "outcome")
	table.Row(long, "ok")
	table.Row("reload", "ok")
	want := "what    outcome\n" + long + "  ok\nreload  ok\n"
	if table.String() != want {
		t.Errorf("got %q, want %q", table.String(), want)
	}
}
