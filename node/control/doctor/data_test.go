package doctor

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestServersOfAnApp(t *testing.T) {
	view := &cluster.View{Node: "a"}
	view.SetMembers(map[string]mesh.Member{"a": {Status: mesh.Alive, Zone: "eu"}, "b": {Status: mesh.Suspect}, "c": {Status: mesh.Failed},
		"edge": {Status: mesh.Alive}})
	d := New(Options{Joiner: &join.Joiner{Cluster: view}})
	var zoned, placed spec.App
	zoned.Placement.Zone, placed.Placement.Total, placed.Placed = "eu", 5, map[string]int{"a": 3, "b": 1, "c": 1}
	for want, app := range map[int]spec.App{1: zoned, 2: {}, 3: placed} {
		if got := d.countServersRunning(app, []string{"edge"}); got != want {
			t.Errorf("got %d servers, want %d", got, want)
		}
	}
}

func TestFirstReleaseIsTheOldest(t *testing.T) {
	since := func(at int64) spec.App { return spec.App{Name: "web", Standing: spec.Standing{Since: at}} }
	state := &spec.Cluster{History: map[string][]spec.Past{"web": {{App: since(20)}, {App: since(10)}, {App: since(25)}}}}
	if got := oldestReleaseTime(state, since(30)).Unix(); got != 10 {
		t.Errorf("got %d, want 10", got)
	}
}

func TestLookFindsAMissingFolder(t *testing.T) {
	given := 0
	d := New(Options{Joiner: &join.Joiner{Cluster: &cluster.View{Node: "a"}}, AssignedCount: func(spec.App) int { return given }})
	dir := t.TempDir()
	in := api.LookRequest{App: spec.App{Dir: filepath.Join(dir, "missing"), Command: []string{"sh"}}}
	for given = range 2 {
		got, err := d.handlePreflight(t.Context(), api.Request{}, in)
		if err != nil ||
			len(got) != 1 ||
			got[0].Node != "a" ||
			(got[0].Error != "") != (given > 0) {
			t.Errorf("with %d workers: got %+v, %v", given, got, err)
		}
	}
}

func TestKeyMustBePrivate(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, join.KeyFile)
	for mode, want := range map[os.FileMode]bool{0o600: false, 0o640: true, 0o602: true} {
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
		if got := slices.ContainsFunc(checkDataDir("a", dir), matchFinding("key", "a")); got != want {
			t.Errorf("mode %o: got finding %v, want %v", mode, got, want)
		}
	}
}

func TestExplainNAT(t *testing.T) {
	w := prober{self: peerport.Identity{Name: "a"}, addr: "10.0.0.1:7946"}
	local := &net.TCPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 1}
	checks := []api.Check{failed("tcp", "b", "no way back", ""), failed("udp", "a", "deaf", ""), failed("tcp", "a", "other", "")}
	for _, from := range []string{"", "10.0.0.1:5", "10.0.0.2:5", "[::ffff:10.0.0.2]:5"} {
		if got := w.explainNAT(slices.Clone(checks), "b", local, from); !slices.Equal(got, checks) {
			t.Errorf("seen at %q: got %+v, want no change", from, got)
		}
	}
	if got := w.explainNAT(slices.Clone(checks[1:]), "b", local, "192.0.2.1:5"); !slices.Equal(got, checks[1:]) {
		t.Errorf("with a way back: got %+v, want no change", got)
	}
	got := w.explainNAT(checks, "b", local, "192.0.2.1:5")
	if len(got) != 2 || got[0].What != "other" ||
		!strings.Contains(got[1].Remedy, "start a with -advertise 192.0.2.1; that address must forward port 7946") {
		t.Errorf("got %+v, want one finding about NAT in place of two", got)
	}
}

func TestKnockIsRefusedWhenFull(t *testing.T) {
	d := New(Options{})
	for range maxPeerProbes {
		d.probeSem <- struct{}{}
	}
	if _, err := d.handleProbe(t.Context(), api.Request{}, api.Knock{}); api.CodeOf(err) != api.CodeUnavailable ||
		len(d.probeSem) != maxPeerProbes {
		t.Errorf("got %v with %d places taken, want a refusal", err, len(d.probeSem))
	}
}
