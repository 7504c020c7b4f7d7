package cli

import (
	"testing"
	"time"

	"meshnode/node/portable/api"
)

func TestLinesThatLogsAsksFor(t *testing.T) {
	since := sinceFlag{at: time.Unix(1000, 0)}
	for name, c := range map[string]struct {
		flags logFlags
		want  int
	}{
		"no flag":           {logFlags{lines: -1}, 15},
		"-since":            {logFlags{lines: -1, since: since}, api.MaxLogLines},
		"-since and -lines": {logFlags{lines: 3, since: since}, 3},
	} {
		c.flags.node = new(string)
		if got := c.flags.ask(input{}).Lines; got != c.want {
			t.Errorf("%s: %d lines, want %d", name, got, c.want)
		}
	}
}
