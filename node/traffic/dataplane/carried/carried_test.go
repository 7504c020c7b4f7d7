package carried

import (
	"os"
	"path/filepath"
	"testing"
)

// If two previous node processes still relay connections to a worker, it is drained only when both are done. Lock files of killed processes
// are removed.
func TestMarksOfSeveralProcesses(t *testing.T) {
	folder := t.TempDir()
	if err := os.Mkdir(filepath.Join(folder, "run"), 0o700); err != nil {
		t.Fatal(err)
	}
	var marks []*os.File
	for range 2 {
		f, err := Lock(folder, "app/0#1")
		if err != nil {
			t.Fatal(err)
		}
		marks = append(marks, f)
	}
	if IsMarked(folder, "app/0#2") {
		t.Error("another worker is taken for carried")
	}
	for _, f := range marks {
		if !IsMarked(folder, "app/0#1") {
			t.Error("the worker is taken for drained while a process carries connections to it")
		}
		f.Close() // as the kernel does when the process ends
	}
	if IsMarked(folder, "app/0#1") {
		t.Error("the worker is never drained")
	}
	f, err := Lock(folder, "app/0#3")
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	Sweep(folder)
	if left, err := os.ReadDir(filepath.Join(folder, "run")); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}

func TestResetReachesEveryMarkOfOneWorker(t *testing.T) {
	folder := t.TempDir()
	if err := os.Mkdir(filepath.Join(folder, "run"), 0o700); err != nil {
		t.Fatal(err)
	}
	marks := make(map[*os.File]string)
	for _, worker := range []string{"a", "a", "b"} {
		f, err := Lock(folder, worker)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		marks[f] = worker
	}
	Sweep(folder) // spares the locked files
	if err := RequestReset(folder, "a"); err != nil {
		t.Fatal(err)
	}
	for f, worker := range marks {
		if got, want := ResetRequested(f), worker == "a"; got != want {
			t.Errorf("reset requested for %s: got %v, want %v", worker, got, want)
		}
	}
}
