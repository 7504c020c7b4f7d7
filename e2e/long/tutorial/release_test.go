package tutorial

import (
	"fmt"
	"path/filepath"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
	"meshnode/e2e/lab/storage"
	"meshnode/e2e/support/fixture"
)

// findRecording returns the folder with a release's recorded data.
func findRecording(t *testing.T, commit string) string {
	return lab.Path(t, filepath.Join("e2e/suites/servers/compat/testdata", commit[:7]))
}

// openShopOfRelease leaves a shop with one order and one session, replicas, and a backup in a bucket.
func openShopOfRelease(t *testing.T, commit string) (*world, *storage.Server) {
	w := newWorld(t, machines.DiskWithNode)
	s3 := storage.Start(t, w.Lab)
	w.UseProgram(lab.Release(t, commit))
	w.Must(addAll)
	w.EnterShop(ordersApp)
	w.openShop("-i 1")
	w.Show("meshnode db replicate && meshnode set backup_bucket=" + s3.URL + " && meshnode db backup")
	w.AwaitProtected()
	return w, s3
}

func TestRecordDatabases(t *testing.T) {
	if *machines.Record == "" {
		t.Skip("needs -record with the commit of a release")
	}
	w, s3 := openShopOfRelease(t, *machines.Record)
	to := fixture.Mkdir(t, findRecording(t, *machines.Record))
	w.Must(fmt.Sprintf("meshnode db list -json >%s/databases.json && cp ~/.config/meshnode/prod.key %[1]s/test-cluster.key", to))
	fixture.RunShell(t, s3.Download(), "tar --owner=0 --group=0 -czf "+to+"/bucket.tar.gz .")
	w.OnEachServer("systemctl stop meshnode")
	w.Must(`mkdir ~/folders && cd ~/folders && for i in 1 2 3; do mkdir h$i
		ssh root@web-$i tar -C /var/lib/meshnode --anchored --exclude={./run,./logs,./homes,./tmp,./releases} -c . | tar -xC h$i; done &&
		tar --owner=0 --group=0 -czf ` + to + "/databases.tar.gz h1 h2 h3")
}

func TestRecordedBucketsAreRestored(t *testing.T) {
	for _, commit := range fixture.Releases() {
		if fixture.IsBefore(commit, fixture.DatabasesRelease) {
			continue
		}
		t.Run(commit[:7], func(t *testing.T) {
			w, from, objects := newWorld(t, machines.DiskWithNode), findRecording(t, commit), t.TempDir()
			s3 := storage.Start(t, w.Lab)
			fixture.RunShell(t, objects, "tar -xf "+from+"/bucket.tar.gz")
			s3.Upload(objects)
			w.UseProgram(lab.Binary(t))
			w.Show("meshnode server add -key-file " + from + "/test-cluster.key root@web-1 && meshnode snapshot restore -yes " + s3.URL)
			w.Show("curl web-1/ && meshnode db shell redis -project shop -- get session", "^1$", "^ann$")
		})
	}
}

func TestReplicasOfTheLastReleaseAreUpgraded(t *testing.T) {
	w, _ := openShopOfRelease(t, fixture.LastRelease())
	w.UseProgram(lab.Binary(t))
	stop := w.visit("http://" + w.Lab.Host(2).IP + "/")
	w.Show("started=$(sql 'select pg_postmaster_start_time()') && meshnode server upgrade")
	stop()
	w.AwaitArchive(w.PassSecond())
	w.Must(`[ "$started" = "$(sql 'select pg_postmaster_start_time()')" ]`)
	w.Show("curl -f web-1/order && meshnode db restore -yes latest && curl -f web-3/ && meshnode db backup", "^2$", "^1$")
	primary := w.AwaitProtected()
	w.CutPower(primary)
	w.AwaitFor(machines.FailoverLimit, fmt.Sprintf("curl -fm 2 web-%d/order", 1+primary%servers))
}
