package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// When a running server's Raft log is truncated, its node and workers keep running, status warns, and the cluster still accepts changes.
func TestLogLosesPages(t *testing.T) {
	lab.Beside(t)
	l, nodes := suite.StartThree(t)
	leader, rest := suite.LeaderOf(t, nodes)
	damaged := rest[0]
	process, before := damaged.Inner(), traffic.Owners(t, leader)
	path := filepath.Join(damaged.Dir, "raft", "raft.db")
	info, err := os.Stat(path)
	if err == nil {
		err = os.Truncate(path, info.Size()/4)
	}
	if err != nil {
		t.Fatal(err)
	}
	lab.Eventually(t, 20*time.Second, func() error {
		suite.AwaitWritable(t, leader, 10*time.Second)
		s, err := leader.Status()
		if err == nil && !strings.Contains(fmt.Sprint(s.Warnings), "the disk of "+damaged.Name) {
			err = fmt.Errorf("status of another server does not warn: %v", s.Warnings)
		}
		return err
	})
	for range 20 {
		if _, err := lab.Get(l.Client(true), damaged.URL(3000, "/")); err != nil {
			t.Error(err)
		}
	}
	if now := damaged.Inner(); now != process {
		t.Errorf("its process was %d, and is %d", process, now)
	}
	for pid, node := range traffic.Owners(t, leader) {
		if node == damaged.Name && before[pid] != node {
			t.Errorf("worker %d of %s is new", pid, node)
		}
	}
}
