package tasks

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

func TestWorkspaceRemembersItsLastBuild(t *testing.T) {
	data := t.TempDir()
	w, damaged := newWorkspace(data, "shop"), newWorkspace(data, "blog")
	w.state = newState([2]int{7, 8})
	w.state.BuildKey, w.state.Sources, w.state.Installed["."], w.state.Generated["."] =
		"id", strings.Repeat("ab", 32), "key", []string{"made"}
	if err := errors.Join(os.MkdirAll(w.dir, 0o700), w.saveState(), os.MkdirAll(damaged.dir, 0o700),
		os.WriteFile(filepath.Join(damaged.dir, stateFile), []byte(`{"built": "id"}`), 0o600)); err != nil {
		t.Fatal(err)
	}
	if got := readState(w.dir); !reflect.DeepEqual(got, w.state) {
		t.Errorf("got %+v, want %+v", got, w.state)
	}
	if got := readState(damaged.dir); !reflect.DeepEqual(got, newState([2]int{})) {
		t.Errorf("got %+v from an incomplete file, want an empty state", got)
	}
	if got := ListSources(data); len(got) != 1 || got[0].String() != w.state.Sources {
		t.Errorf("got sources %v, want %s", got, w.state.Sources)
	}
}
