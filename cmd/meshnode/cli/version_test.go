package cli

import (
	"testing"

	"meshnode/node/portable/api"
)

func TestVersionTellsBuildsApart(t *testing.T) {
	const commit, committed = "1a2b3c4d5e6f7a8b9c0d1a2b3c4d5e6f7a8b9c0d", "2027-01-10T09:30:00Z"
	for suffix, settings := range map[string]map[string]string{
		"":                                   nil,
		"+20270110093000.1a2b3c4d5e6f":       {"vcs.revision": commit, "vcs.time": committed, "vcs.modified": "false"},
		"+20270110093000.1a2b3c4d5e6f.dirty": {"vcs.revision": commit, "vcs.time": committed, "vcs.modified": "true"},
	} {
		got := formatVersion(settings)
		if got != api.Version+suffix {
			t.Errorf("%v gives %s, want %s", settings, got, api.Version+suffix)
		}
	}
}
