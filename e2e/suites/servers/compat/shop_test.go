package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/former"
	"meshnode/e2e/support/suite"
)

// shopRecord is what a user knows of the recorded shop, beside its data folders and its snapshot.
type shopRecord struct {
	Key         string         `json:"key"`
	Certificate string         `json:"certificate"`
	Apps        map[string]any `json:"apps"`     // as describe shows their settings
	Releases    map[string]any `json:"releases"` // by app
	Club        *former.Club   `json:"club"`     // since 0.1.0
}

// mountDataDir runs a node whose data folder appears where it is on a server, because links in a release's folder name that path.
const mountDataDir = `mount -n -t tmpfs -o mode=755 none /var/lib
mkdir /var/lib/meshnode
mount -n --bind "$0" /var/lib/meshnode
exec "$@"`

// prepareServers returns three servers that are not started yet.
func prepareServers(t *testing.T) (*lab.Lab, []*lab.Node) {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 3)
	l.NeedIsolation()
	var nodes []*lab.Node
	for i := range 3 {
		n := l.Host(i+1).Prepare("-join", l.Host(1).IP+":7946", "-data-dir", "/var/lib/meshnode")
		n.Launcher = []string{"unshare", "--mount", "sh", "-ec", mountDataDir, fixture.Mkdir(t, n.Dir)}
		nodes = append(nodes, n)
	}
	return l, nodes
}

// describeShop returns the settings and the history of the shop's apps.
func describeShop(t *testing.T, n *lab.Node, program string) shopRecord {
	t.Helper()
	record := shopRecord{Apps: map[string]any{}, Releases: map[string]any{}}
	for _, app := range former.ShopApps() {
		record.Apps[app] = ask(t, n, program, "describe "+app)
		record.Releases[app] = ask(t, n, program, "releases "+app)
	}
	return record
}

// recordShop keeps the shop and the club of a release: a snapshot, and the data folders with their owners once all servers have ended.
func recordShop(t *testing.T, program, to string) {
	t.Helper()
	l, nodes := prepareServers(t)
	for _, n := range nodes {
		n.Program = program
		n.Restart()
	}
	nodes[0].Voters(30*time.Second, 3, 3)
	club := former.DeployClub(t, l, nodes, program)
	shop := former.DeployShop(t, l, nodes, program)
	club.AwaitCopy(program)
	shop.ExpectWhole()
	club.ExpectWhole()
	club.ExpectPreview()
	snapshot := filepath.Join(t.TempDir(), "shop.snap")
	shop.SaveSnapshot(program, snapshot)
	record := describeShop(t, nodes[0], program)
	record.Key = l.Key
	record.Club = club
	record.Certificate = string(shop.Certificate)
	writeJSON(t, filepath.Join(to, "shop.json"), record)
	for _, n := range nodes {
		err := n.Stop(20 * time.Second)
		if err != nil {
			t.Fatal(err)
		}
	}
	fixture.RunShell(t, to, "gzip -9n <"+snapshot+" >shop.snap.gz")
	// This format keeps times to the nanosecond. A file of a release with another time would count as written by the app.
	const pack = "tar --format=posix --numeric-owner --exclude=run --exclude=logs -czf shop.tar.gz -C "
	fixture.RunShell(t, to, pack+filepath.Dir(nodes[0].Dir)+" h1 h2 h3")
}

// forEachRecordedShop runs a subtest for each release that has one.
func forEachRecordedShop(t *testing.T, test func(t *testing.T, from string, record shopRecord)) {
	t.Helper()
	for _, commit := range fixture.Releases() {
		if fixture.IsBefore(commit, fixture.IsolationRelease) {
			continue
		}
		t.Run(commit[:7], func(t *testing.T) {
			from := lab.Path(t, filepath.Join("e2e/suites/servers/compat/testdata", commit[:7]))
			var record shopRecord
			readJSON(t, filepath.Join(from, "shop.json"), &record)
			test(t, from, record)
		})
	}
}

func TestRecordedShopOpensFromCold(t *testing.T) {
	lab.Beside(t)
	forEachRecordedShop(t, func(t *testing.T, from string, record shopRecord) {
		l, nodes := prepareServers(t)
		l.Key = "" // it is in the folders
		fixture.RunShell(t, filepath.Dir(nodes[0].Dir), "tar --numeric-owner -xzf "+from+"/shop.tar.gz")
		for _, n := range nodes {
			n.Restart()
		}
		nodes[0].Voters(30*time.Second, 3, 3)
		workers := former.ShopWorkers
		if record.Club != nil {
			workers += record.Club.CountWorkers()
		}
		suite.Ready(t, nodes[0], workers, time.Minute)
		now := describeShop(t, nodes[0], lab.Binary(t))
		expectKept(t, "apps", record.Apps, now.Apps)
		expectKept(t, "releases", record.Releases, now.Releases)
		shop := &former.Shop{T: t, Lab: l, Nodes: nodes, Certificate: []byte(record.Certificate)}
		shop.ExpectWhole()
		shop.ExpectRollback()
		if record.Club != nil {
			club := record.Club.On(t, l, nodes)
			club.ExpectWhole()
			club.ExpectPreview()
			club.ExpectPreviewSettings()
			club.ExpectCopy()
		}
	})
}

func TestRecordedShopIsRestored(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	forEachRecordedShop(t, func(t *testing.T, from string, record shopRecord) {
		dir := t.TempDir()
		fixture.RunShell(t, dir, "gzip -d <"+from+"/shop.snap.gz >shop.snap")
		shop := former.RestoreShop(t, filepath.Join(dir, "shop.snap"), record.Key, []byte(record.Certificate))
		now := describeShop(t, shop.Nodes[0], lab.Binary(t))
		for _, app := range record.Apps {
			for _, field := range []string{"created", "modified", "release", "newest", "step", "ran"} { // a new cluster has its own history
				delete(app.(map[string]any), field)
			}
		}
		expectKept(t, "apps", record.Apps, now.Apps)
		shop.ExpectWhole()
		if record.Club != nil {
			club := record.Club.On(t, shop.Lab, shop.Nodes)
			club.ExpectWhole()
			club.ExpectPreviewSettings()
		}
	})
}

func expectKept(t *testing.T, what string, old, now any) {
	t.Helper()
	for _, change := range kept(what, old, now) {
		if !strings.Contains(change, ".ran.") { // a job makes up for the run that it has missed since the recording
			t.Error(change)
		}
	}
}

func readJSON(t *testing.T, path string, into any) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	err = json.Unmarshal(raw, into)
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
}

func writeJSON(t *testing.T, path string, value any) {
	t.Helper()
	raw, err := json.MarshalIndent(value, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	fixture.WriteFile(t, path, string(raw)+"\n")
}
