package cli

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
)

func TestEventsWrapOnlyOnATerminal(t *testing.T) {
	const prefix = "0001-01-01 00:00:00 UTC  worker       "
	events := []api.Event{{Kind: "worker", Text: "shop/0 on web-1 was replaced: it uses 210 MiB of memory"}}
	for width, want := range map[int]string{
		0:  prefix + events[0].Text + "\n",
		80: prefix + "shop/0 on web-1 was replaced: it uses 210\n" + strings.Repeat(" ", len(prefix)) + "MiB of memory\n",
	} {
		var out strings.Builder
		c := &console{out: &out, screenSize: screenSize{width: width}}
		if err := new(target).printEvents(c, events); err != nil || out.String() != want {
			t.Errorf("width %d: got %q, %v; want %q", width, out.String(), err, want)
		}
	}
}
