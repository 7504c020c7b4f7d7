package control

import (
	"archive/tar"
	"bytes"
	"io"
	"testing"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func TestBackupNamesServersThatAreDown(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.cluster.SetMembers(map[string]mesh.Member{"down": member("down", mesh.Failed), "left": member("left", mesh.Left),
			"spot": temporaryMember("spot", mesh.Failed)})
		w := backup.NewWriter(io.Discard)
		must(t, f.newRecovery().addSharedPaths(t.Context(), w))
		equal(t, "missing", w.Summary.Missing, []string{"the shared paths of down: it is down"})
	})
}

func TestBackupNamesPinnedDataThatItLacks(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		f.setOthers(member("down", mesh.Failed))
		for _, tt := range []struct {
			node          string
			pinned, lacks bool
			shared        []string
		}{
			{"down", true, true, []string{"data"}}, {"gone", true, true, []string{"data"}}, {"h2", true, false, []string{"data"}},
			{"down", false, false, []string{"data"}}, {"down", true, false, nil},
		} {
			app := newApp("db", "x")
			app.Placement.Pinned, app.Bundle.SharedPaths, app.Placed = tt.pinned, tt.shared, map[string]int{tt.node: 1}
			var want []string
			if tt.lacks {
				want = []string{"the data of db, which is pinned to " + tt.node}
			}
			state := &spec.Cluster{Apps: spec.Apps{}.With("db", app)}
			equal(t, "missing", f.newRecovery().listMissingPinnedData(state, nil), want)
		}
	})
}

func TestBackupHoldsTheReleaseThatServes(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		setZero(&f.workers.Files)
		f.put(newApp("web", "stable"), false)
		f.put(newApp("web", "untried"), true)
		var file bytes.Buffer
		client := f.serve(f.newRecovery().routes())
		save := func(r io.Reader) error { return errorOf(file.ReadFrom(r)) }
		must(t, client.Transfer(t.Context(), api.OpBackup, api.Transfer{Read: save}))
		var raw []byte
		summary, err := backup.Read(&file, func(h *tar.Header, body io.Reader) (err error) {
			equal(t, "entry", h.Name, backup.Configuration)
			raw, err = io.ReadAll(body)
			return err
		})
		must(t, err)
		equal(t, "summary", summary, backup.Summary{Node: "h2", Current: true})
		state, err := fsm.ReadSnapshot(raw)
		must(t, err)
		app, _ := state.For(state.Apps.Get("web"), "")
		equal(t, "command", app.Command, []string{"stable"})
	})
}

// setZero points p to a zero value.
func setZero[T any](p **T) { *p = new(T) }
