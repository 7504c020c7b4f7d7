package cli

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
)

func TestDoctor(t *testing.T) {
	f := example()
	f.checks = []api.Check{
		{Subject: "disk", Node: "web-1", State: api.CheckWell, What: "there is room for /var/lib/meshnode"},
		{Subject: "kernel", Node: "web-1", State: api.CheckWell, What: "Linux 6.1"},
		{Subject: "kernel", Node: "web-2", State: api.CheckWell, What: "Linux 6.1 too"},
	}
	term := online(t, f)
	term.expect(t, "doctor", exitDone, "No problems were found from here.\n\nWell: disk, kernel (3 checks; -v shows them)\n", "")
	f.checks = append([]api.Check{
		{Subject: "udp", Node: "web-2", State: api.CheckFinding, What: "UDP from web-1 does not arrive\x1b[2J at web-2", Remedy: "let it in"},
		{Subject: "release", Node: "web-3", State: api.CheckUnknown, What: "web-3 runs an older version"},
	}, f.checks...)
	for line, name := range map[string]string{"doctor": "doctor", "doctor -v": "doctor-v", "doctor -json": "doctor-json"} {
		if code := term.run(t, line); code != exitRefused || term.errs.Len() > 0 {
			t.Errorf("%s: exit code %d, %s", line, code, term.errs)
		}
		golden(t, name, term.out.String())
		if strings.Contains(term.out.String(), "\x1b") {
			t.Errorf("%s: what a server says does something to the terminal", line)
		}
	}
	term.expect(t, "doctor x", exitFailed, "", "meshnode: \"x\" is one argument too many\nsee: meshnode help doctor\n")
}
