package leader

import (
	"testing"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestZeroHasOneHolder(t *testing.T) {
	type step struct {
		second    int
		node      string
		apps      map[string]bool
		isGranted bool
	}
	wants, holds := map[string]bool{"old": false}, map[string]bool{"old": true}
	c := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"old": {}})}
	for name, steps := range map[string][]step{
		"a new leader keeps the holder": {{0, "a", wants, false}, {1, "b", holds, true}, {2, "c", holds, false}},
		"lost with the former leader":   {{17, "a", wants, false}, {18, "a", wants, true}, {19, "b", holds, false}},
		"all have reported":             {{0, "a", wants, false}, {0, "b", nil, false}, {0, "c", wants, true}},
		"lost, and back":                {{20, "a", wants, true}, {37, "b", wants, false}, {38, "b", wants, true}, {39, "a", holds, false}},
		"renewed":                       {{20, "a", wants, true}, {30, "a", holds, true}, {40, "b", wants, false}},
		"given back":                    {{20, "a", wants, true}, {21, "a", nil, false}, {21, "b", wants, true}},
	} {
		table := newZeroTable(time.Now(), 5)
		for _, s := range steps {
			now := table.since.Add(time.Duration(s.second) * time.Second)
			granted := table.grantClaims(api.ZeroRequest{Node: s.node, Apps: s.apps}, c, 3, now)
			if (len(granted) == 1) != s.isGranted {
				t.Errorf("%s: %+v gets %v", name, s, granted)
			}
		}
	}
}
