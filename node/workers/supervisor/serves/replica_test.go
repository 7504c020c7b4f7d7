package serves

import (
	"fmt"
	"testing"
	"time"
)

func TestOnlyALastingFaultOfAReplicaCounts(t *testing.T) {
	for name, c := range map[string]struct {
		sample func(second int) replication
		fails  bool
	}{
		"idle":            {func(int) replication { return replication{position: "1"} }, false},
		"busy":            {func(s int) replication { return replication{hasBacklog: true, position: fmt.Sprint(s)} }, false},
		"from an archive": {func(s int) replication { return replication{isDetached: true, position: fmt.Sprint(s / 10)} }, false},
		"short break":     {func(s int) replication { return replication{isDetached: s > 40} }, false},
		"repaired":        {func(s int) replication { return replication{isDetached: s < 50, position: "1"} }, false},
		"WAL is gone":     {func(s int) replication { return replication{isDetached: s%5 > 0, position: "1"} }, true},
		"paused":          {func(int) replication { return replication{hasBacklog: true, position: "1"} }, true},
		"too slow":        {func(s int) replication { return replication{lag: time.Hour, position: fmt.Sprint(s)} }, true},
	} {
		m, problem := replicaMonitor{}, ""
		for second := range 61 {
			problem = m.check(c.sample(second), time.Unix(int64(second), 0))
		}
		if (problem != "") != c.fails {
			t.Errorf("%s: %q", name, problem)
		}
	}
}
