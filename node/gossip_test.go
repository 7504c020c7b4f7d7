package node

import (
	"testing"

	"meshnode/mesh"
)

func TestJoined(t *testing.T) {
	member := func(s mesh.Status, id string) mesh.Member { return mesh.Member{Name: "b", ID: id, Status: s} }
	for name, c := range map[string]struct {
		old, now mesh.Member
		known    bool
		want     bool
	}{
		"new":                         {now: member(mesh.Alive, "1"), want: true},
		"new, and suspected already":  {now: member(mesh.Suspect, "1"), want: true},
		"suspected":                   {old: member(mesh.Alive, "1"), now: member(mesh.Suspect, "1"), known: true},
		"no longer suspected":         {old: member(mesh.Suspect, "1"), now: member(mesh.Alive, "1"), known: true},
		"back":                        {old: member(mesh.Failed, "1"), now: member(mesh.Alive, "1"), known: true, want: true},
		"back, and suspected already": {old: member(mesh.Left, "1"), now: member(mesh.Suspect, "1"), known: true, want: true},
		"another server of that name": {old: member(mesh.Alive, "1"), now: member(mesh.Alive, "2"), known: true, want: true},
		"failed":                      {old: member(mesh.Alive, "1"), now: member(mesh.Failed, "1"), known: true},
	} {
		if got := hasJoined(c.now, c.old, c.known); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestHasNewFailure(t *testing.T) {
	for _, tc := range []struct {
		before, now mesh.Status
		want        bool
	}{
		{mesh.Alive, mesh.Failed, true}, {mesh.Suspect, mesh.Failed, true}, {mesh.Failed, mesh.Failed, false},
		{mesh.Alive, mesh.Left, false}, {mesh.Alive, mesh.Suspect, false},
	} {
		members := func(s mesh.Status) map[string]mesh.Member { return map[string]mesh.Member{"b": {ID: "b-1", Status: s}} }
		if got := hasNewPermanentFailure(members(tc.before), members(tc.now)); got != tc.want {
			t.Errorf("from %v to %v: got %v, want %v", tc.before, tc.now, got, tc.want)
		}
	}
}
