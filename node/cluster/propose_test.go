package cluster

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/store/fsm"
)

// Only voters that gossip has declared failed count towards a lost quorum; voters unknown to gossip do not.
func TestLostQuorum(t *testing.T) {
	for _, c := range []struct {
		v    voterHealth
		lost bool
	}{
		{voterHealth{}, false}, {voterHealth{total: 1}, false}, {voterHealth{total: 2, failed: 1}, true},
		{voterHealth{total: 3, failed: 1}, false},
		{voterHealth{total: 3, failed: 2}, true}, {voterHealth{total: 5, failed: 2, missing: []string{"a", "b", "c", "d"}}, false},
		{voterHealth{total: 5, failed: 3}, true},
	} {
		if c.v.isQuorumLost() != c.lost {
			t.Errorf("%+v: lost %v", c.v, !c.lost)
		}
	}
}

// The error advises bringing servers back only if no majority is reachable. Otherwise the operator just has to wait for the election.
func TestRefusalWithoutALeader(t *testing.T) {
	for _, c := range []struct {
		v            voterHealth
		what, remedy string
	}{
		{voterHealth{total: 3}, "the servers have no leader", "they elect one"},
		{voterHealth{total: 3, missing: []string{"a"}}, "the servers have no leader (missing: a)", "the others elect one"},
		{voterHealth{total: 3, missing: []string{"a", "b"}}, "only 1 of 3 voters can be reached (missing: a, b)",
			"bring the missing servers back"},
		{voterHealth{total: 2, missing: []string{"a"}}, "only 1 of 2 voters can be reached (missing: a)", "bring the missing servers back"},
	} {
		if e := c.v.quorumError(); !strings.HasSuffix(e.Message, ": "+c.what) || !strings.HasPrefix(e.Remedy, c.remedy) {
			t.Errorf("%+v: %s; %s", c.v, e.Message, e.Remedy)
		}
	}
}

func TestRefusalDuringARolloutNamesTheApp(t *testing.T) {
	err := ToAPIError(fmt.Errorf("app web: %w", fsm.ErrRollout))
	if !strings.HasPrefix(err.Error(), "app web: another release is still being rolled out") {
		t.Error(err)
	}
}
