package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
	"meshnode/e2e/traffic"
)

// A part of a server's log is gone from the disk while it runs. Its process stays, and so do its workers; status says what to see to, and the others go on.
func TestLogLosesPages(t *testing.T) {
	lab.Beside(t)
	l, nodes := suite.Three(t)
	leader, rest := suite.LeaderOf(t, nodes)
	sick := rest[0]
	process, before := sick.Inner(), traffic.Owners(t, leader)
	path := filepath.Join(sick.Dir, "raft", "raft.db")
	info, err := os.Stat(path)
	if err == nil {
		err = os.Truncate(path, info.Size()/4)
	}
	if err != nil {
		t.Fatal(err)
	}
	lab.Eventually(t, 20*time.Second, func() error {
		suite.Changed(t, leader, 10*time.Second)
		s, err := leader.Status()
		if err == nil && !strings.Contains(fmt.Sprint(s.Warnings), "the disk of "+sick.Name) {
			err = fmt.Errorf("status of another server does not warn: %v", s.Warnings)
		}
		return err
	})
	for range 20 {
		if _, err := lab.Get(l.Client(true), sick.URL(3000, "/")); err != nil {
			t.Error(err)
		}
	}
	if now := sick.Inner(); now != process {
		t.Errorf("its process was %d, and is %d", process, now)
	}
	for pid, node := range traffic.Owners(t, leader) {
		if node == sick.Name && before[pid] != node {
			t.Errorf("worker %d of %s is new", pid, node)
		}
	}
}
