package cluster

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/store/fsm"
)

// TestLostQuorum counts voters: those that gossip has given up are lost, those that it has not heard of are not.
func TestLostQuorum(t *testing.T) {
	for _, c := range []struct {
		v    electorate
		lost bool
	}{
		{electorate{}, false}, {electorate{all: 1}, false}, {electorate{all: 2, failed: 1}, true}, {electorate{all: 3, failed: 1}, false},
		{electorate{all: 3, failed: 2}, true}, {electorate{all: 5, failed: 2, missing: []string{"a", "b", "c", "d"}}, false}, {electorate{all: 5, failed: 3}, true},
	} {
		if c.v.lost() != c.lost {
			t.Errorf("%+v: lost %v", c.v, !c.lost)
		}
	}
}

// Somebody who is told to bring servers back looks for missing ones: while a majority can be reached there is nothing to do but to wait.
func TestRefusalWithoutALeader(t *testing.T) {
	for _, c := range []struct {
		v            electorate
		what, remedy string
	}{
		{electorate{all: 3}, "the servers have no leader", "they elect one"},
		{electorate{all: 3, missing: []string{"a"}}, "the servers have no leader (missing: a)", "the others elect one"},
		{electorate{all: 3, missing: []string{"a", "b"}}, "only 1 of 3 voters can be reached (missing: a, b)", "bring the missing servers back"},
		{electorate{all: 2, missing: []string{"a"}}, "only 1 of 2 voters can be reached (missing: a)", "bring the missing servers back"},
	} {
		if e := c.v.refusal(); !strings.HasSuffix(e.Message, ": "+c.what) || !strings.HasPrefix(e.Remedy, c.remedy) {
			t.Errorf("%+v: %s; %s", c.v, e.Message, e.Remedy)
		}
	}
}

func TestRefusalDuringARolloutNamesTheApp(t *testing.T) {
	err := AsAPI(fmt.Errorf("app web: %w", fsm.ErrRollout))
	if !strings.HasPrefix(err.Error(), "app web: another release is still being rolled out") {
		t.Error(err)
	}
}
