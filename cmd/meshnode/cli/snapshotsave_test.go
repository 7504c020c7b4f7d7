package cli

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"meshnode/cmd/meshnode/restore"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/spec"
)

func TestSnapshotWithSharedFiles(t *testing.T) {
	var file bytes.Buffer
	w := backup.NewWriter(&file)
	w.Summary = backup.Summary{Current: true, Notes: []string{"a file grew"}, Missing: []string{"the files of c"}}
	err := errors.Join(w.AddBytes(backup.Configuration, frameOf(t, kept("c1"))), w.AddBytes(backup.ChunksPrefix+"1", []byte("x")))
	for i, folder := range [][2]string{{"a", "shop"}, {"a", "shop"}, {"a", "blog"}, {"b", "blog"}} {
		err = errors.Join(err, w.AddBytes(fmt.Sprint(backup.SharedName(folder[0], folder[1]), "/", i), make([]byte, i+1)))
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	sending := func(b []byte) *terminal {
		return mockTerm(t, api.OpBackup.Handle(func(_ context.Context, _ api.Request, _ io.Reader, out io.Writer) error {
			_, err := out.Write(b)
			return err
		}), always(api.OpDatabases, nil), sealingRoute())
	}
	term := sending(file.Bytes())
	path := term.path("b.snap")
	term.expect(t, "snapshot save -plain -shared b.snap", exitFailed,
		path+fmt.Sprintf(": the configuration of cluster c1 at index 42, the files of its releases, 4 shared files, %d bytes\n",
			file.Len()),
		"warning: a file grew\nmeshnode: the snapshot lacks the files of c\n")
	s, err := openSnapshot(t.Context(), nil, path)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if want := []restore.SharedFolder{{Node: "a", Project: "shop", Files: 2, Bytes: 3}, {Node: "a", Project: "blog", Files: 1, Bytes: 3},
		{Node: "b", Project: "blog", Files: 1, Bytes: 4}}; !slices.Equal(s.Shared, want) {
		t.Errorf("got %v, want %v", s.Shared, want)
	}
	term = sending(file.Bytes()[:file.Len()/2])
	if term.check(t, "snapshot save b.snap", exitFailed, "nothing is saved"); stat.MayExist(term.path("b.snap")) {
		t.Error("half a snapshot is kept")
	}
}

const fakeClusterKey = "the key of the fake node"

func sealingRoute() api.Route {
	return api.OpSealSnapshotKey.Handle(func(_ context.Context, _ api.Request, in api.SnapshotKey) (api.SealedSnapshotKey, error) {
		stanzas, err := (&backup.Keyring{Keys: []string{fakeClusterKey}}).Wrap(in.Key)
		if err != nil {
			return api.SealedSnapshotKey{}, err
		}
		return api.SealedSnapshotKey(*stanzas[0]), nil
	})
}

func openingRoute() api.Route {
	return api.OpOpenSnapshotKey.Handle(func(_ context.Context, _ api.Request, in api.SealedSnapshotKey) (api.SnapshotKey, error) {
		key, err := (&backup.Keyring{Keys: []string{fakeClusterKey}}).Unwrap([]*age.Stanza{(*age.Stanza)(&in)})
		return api.SnapshotKey{Key: key}, err
	})
}

// newDumpingTerminal has a node with a large database, one that is down, and one whose dump breaks off.
func newDumpingTerminal(t *testing.T, large string) *terminal {
	f := &fakeNode{rescue: rescue{snapshot: api.Snapshot{Current: true, State: frameOf(t, kept("c1"))}}}
	var all []api.Database
	for _, project := range []string{"broken", "large", "down"} {
		all = append(all, api.Database{DatabaseID: spec.DatabaseID{Project: project, Engine: spec.Postgres}, App: project,
			State: api.DatabaseUp})
	}
	all[2].State, all[2].Backups = api.DatabaseDown, []api.DatabaseCopy{{Name: "last night", Time: time.Unix(0, 0)}}
	dump := func(_ context.Context, _ api.Request, in api.DatabaseRequest) (api.Session[api.DatabaseResult], error) {
		return func(_ context.Context, stdio api.Stdio) (none api.DatabaseResult, _ error) {
			_, err := io.WriteString(stdio.Out, cmp.Or(in.Copy, large))
			if in.Project == "broken" {
				return none, api.Errorf(api.CodeFailed, "", "it has crashed")
			}
			return none, err
		}, nil
	}
	return mockTerm(t, api.OpBackup.Handle(f.backup), always(api.OpDatabases, all), api.OpDatabase.Handle(dump), sealingRoute())
}

func TestSnapshotHasOnlyWholeDumps(t *testing.T) {
	large := strings.Repeat("a row\n", 500_000)
	term := newDumpingTerminal(t, large)
	term.check(t, "snapshot save b.snap", exitFailed, "lacks a new dump of broken: it has crashed")
	snapshot, err := openSnapshot(t.Context(), nil, term.path("b.snap"), fakeClusterKey)
	if err != nil {
		t.Fatal(err)
	}
	defer snapshot.Close()
	if len(snapshot.Missing) != 2 || snapshot.OpenDump(spec.DatabaseID{Project: "broken", Engine: spec.Postgres}) != nil {
		t.Errorf("it has %v, and lacks %q", snapshot.Dumps, snapshot.Missing)
	}
	for project, want := range map[string]string{"large": large, "down": "last night"} {
		got, err := io.ReadAll(snapshot.OpenDump(spec.DatabaseID{Project: project, Engine: spec.Postgres}))
		if err != nil || string(got) != want {
			t.Errorf("%s has %d bytes, want %d: %v", project, len(got), len(want), err)
		}
	}
}

func TestDamagedEncryptedSnapshotIsRefused(t *testing.T) {
	term := newDumpingTerminal(t, strings.Repeat("a row\n", 50_000))
	term.run(t, "snapshot save -")
	whole := slices.Clone(term.out.Bytes())
	altered := slices.Clone(whole)
	altered[len(altered)/2] ^= 1
	for _, damaged := range [][]byte{altered, whole[:len(whole)-1], whole[:len(whole)/2], whole[:30]} {
		err := os.WriteFile(term.path("b.snap"), damaged, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		_, err = openSnapshot(t.Context(), nil, term.path("b.snap"), fakeClusterKey)
		if !errors.Is(err, backup.ErrDamaged) {
			t.Errorf("with %d of %d bytes: %v", len(damaged), len(whole), err)
		}
	}
}
