package api

import "testing"

func TestShortVersion(t *testing.T) {
	for version, want := range map[string]string{
		"0.2.0":                             "0.2.0",
		"0.2.0+20270110093000.1a2b3c4d5e6f": "0.2.0+1a2b3c4d",
		"0.2.0+20270110093000.1a2b3c4d5e6f.dirty":  "0.2.0+1a2b3c4d.dirty",
		"v0.0.0-20270109202257-b16fbeccb6f6":       "0.1.0",
		"v0.0.0-20270109202257-b16fbeccb6f6+dirty": "0.1.0+dirty",
		"v0.0.0-20261218155218-27cec30abcde":       "27cec30a",
		"dev":                                      "dev",
	} {
		got := ShortVersion(version)
		if got != want {
			t.Errorf("%s reads as %s, want %s", version, got, want)
		}
	}
}
