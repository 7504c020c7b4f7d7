package planning

import (
	"testing"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestWhoseVersionsAreUsed(t *testing.T) {
	for name, c := range map[string]struct {
		runsOn     []string
		since, now int64 // b began then, and has more data than a, which began at 100
		want       string
	}{
		"deployed together":   {nil, 102, 200, "b"},
		"added later":         {nil, 150, 1e6, "a"},
		"just left its files": {[]string{"b"}, 102, 200, "a"},
		"left them long ago":  {[]string{"b"}, 150, 1e6, "b"},
		"moved, not cleared":  {[]string{"b"}, 100, 200, "b"},
		"copied, not moved":   {[]string{"a"}, 100, 200, "a"},
	} {
		var app spec.App
		app.Placement.Nodes = c.runsOn
		sizes := map[string]api.DataMoveResult{"a": {Files: 1, Bytes: 1, Since: 100}, "b": {Files: 1, Bytes: 2, Since: c.since}, "c": {}}
		got := RankHolders(app, sizes, time.Unix(c.now, 0))
		if len(got) != 2 || got[0] != c.want {
			t.Errorf("%s: got %v, want %s first", name, got, c.want)
		}
	}
}
