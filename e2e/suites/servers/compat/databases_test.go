package compat

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// The records of databases, their replicas and their backups open without the engines. e2e/long/tutorial restores the recorded bucket.
func TestFormerDatabases(t *testing.T) {
	lab.Beside(t)
	for _, commit := range fixture.Releases() {
		if fixture.IsBefore(commit, fixture.DatabasesRelease) {
			continue
		}
		t.Run(commit[:7], func(t *testing.T) {
			openDatabases(t, lab.Path(t, filepath.Join("e2e/suites/servers/compat/testdata", commit[:7])))
		})
	}
}

// storedDatabase is the part of "db list -json" that does not depend on a running engine.
type storedDatabase struct {
	Project, Engine, Name, App string
	Port                       int
	Backups                    []map[string]any
	Replication                struct{ Members []struct{ Node string } }
}

func openDatabases(t *testing.T, recording string) {
	raw, err := os.ReadFile(filepath.Join(recording, "databases.json"))
	if err != nil {
		t.Fatal(err)
	}
	var want []storedDatabase
	err = json.Unmarshal(raw, &want)
	if err != nil || len(want) == 0 {
		t.Fatalf("%d databases, %v", len(want), err)
	}
	l := lab.New(t, 3)
	l.Key = "" // it is in the folders
	var nodes []*lab.Node
	for i := 1; i <= 3; i++ {
		nodes = append(nodes, l.Host(i).Prepare("-node", fmt.Sprint("web-", i), "-join", l.Host(1).IP+":7946"))
	}
	fixture.RunShell(t, filepath.Dir(nodes[0].Dir), "tar --no-same-owner -xzf "+recording+"/databases.tar.gz")
	for _, n := range nodes {
		n.Restart()
	}
	nodes[0].Voters(30*time.Second, 3, 3)
	for _, n := range nodes {
		lab.Eventually(t, time.Minute, func() error {
			var got []storedDatabase
			result := n.Run("db", "list", "-json")
			err := json.Unmarshal([]byte(result.Out), &got)
			if err != nil || !reflect.DeepEqual(got, want) {
				return fmt.Errorf("%s lists %+v, want %+v: %s", n.Name, got, want, result.Err)
			}
			return nil
		})
	}
}
