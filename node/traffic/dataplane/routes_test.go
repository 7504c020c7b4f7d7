package dataplane

import (
	"bufio"
	"encoding/json"
	"os"
	"testing"
	"time"

	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
)

// Workers are told that a peer is about to stop once, again when it has passed on more connections since, after a second, and when it stops the next time.
func TestWorkersAreToldThatAPeerStops(t *testing.T) {
	ours, theirs, err := nodeipc.Pair()
	if err != nil {
		t.Fatal(err)
	}
	defer theirs.Close()
	family, err := nodeipc.NewFamily(ours, t.TempDir(), "1", os.Getuid(), nil)
	if err != nil {
		t.Fatal(err)
	}
	r := newRoutes(&Plane{}, Options{}, nil, forgetful{})
	r.takes["w"] = supervisor.Worker{ID: "w", Channel: family}
	begun := time.Now()
	for _, report := range []struct {
		peer   string
		stops  bool
		passed uint64
		after  time.Duration
	}{{"b", false, 6, 0}, {"b", true, 7, 0}, {"b", true, 7, 0}, {"c", false, 1, 0}, {"b", true, 9, 0}, {"b", true, 9, time.Second / 2}, {"b", true, 9, time.Second},
		{"b", false, 0, time.Second}, {"b", true, 0, time.Second}, {"b", true, 0, time.Second}} {
		r.part(report.peer, report.stops, report.passed, begun.Add(report.after))
	}
	if err := family.Close(); err != nil {
		t.Fatal(err)
	}
	told := 0
	for lines := bufio.NewScanner(theirs); lines.Scan(); told++ {
		var m struct{ Act string }
		if err := json.Unmarshal(lines.Bytes(), &m); err != nil || m.Act != "part" {
			t.Errorf("%s, %v", lines.Bytes(), err)
		}
	}
	if told != 4 {
		t.Errorf("told %d times, want 4", told)
	}
}
