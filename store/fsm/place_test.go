package fsm

import (
	"errors"
	"maps"
	"testing"

	"meshnode/store/spec"
)

// Placing workers requires the app's current version. Recording a run keeps that version, so it causes no conflict for other changes.
func TestPlaceAndRan(t *testing.T) {
	m := New(nil)
	app := spec.App{Name: "job", Command: []string{"/bin/true"}, Dir: "/", Care: spec.Care{Placement: spec.Placement{Total: 1}}}
	apply(t, m, 1, Command{Put: &Put{App: app}})
	seen := m.State().Apps.Get("job").Modified
	apply(t, m, 2, Command{Place: &Place{App: "job", PrevModified: seen, Placed: map[string]int{"a": 1}}})
	apply(t, m, 3, Command{Ran: &RecordRun{App: "job", Ran: spec.Ran{Release: 1, Time: 99}}})
	got := m.State().Apps.Get("job")
	if !maps.Equal(got.Placed, map[string]int{"a": 1}) || got.Ran != (spec.Ran{Release: 1, Time: 99}) || got.Modified != 2 {
		t.Errorf("placed %v, ran %+v, modified %d", got.Placed, got.Ran, got.Modified)
	}
	if r := apply(t, m, 4, Command{Place: &Place{App: "job", PrevModified: seen}}); !errors.Is(r.Err, ErrConflict) {
		t.Errorf("placed on an old version: %v", r.Err)
	}
	apply(t, m, 5, Command{Put: &Put{App: app, PrevModified: Any, NewRelease: true}})
	if got := m.State().Apps.Get("job"); got.Placed["a"] != 1 || got.Release != 2 {
		t.Errorf("a new release is placed on %v", got.Placed)
	}
	for _, bad := range []Command{{Place: &Place{App: "job", Placed: map[string]int{"": 1}}},
		{Place: &Place{App: "job", Placed: map[string]int{"a": 0}}}, {Ran: &RecordRun{}}} {
		if _, err := bad.Prepare(); !errors.Is(err, ErrInvalid) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}
