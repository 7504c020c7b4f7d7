package tutorial

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/machines"
	"meshnode/e2e/lab/storage"
	"meshnode/e2e/support/fixture"
)

// showShop prints the number of orders, and the session.
const showShop = "curl -f web-1/ && meshnode db shell redis -project shop -- get session"

// findRecording returns the folder with a release's recorded data.
func findRecording(t *testing.T, commit string) string {
	return lab.Path(t, filepath.Join("e2e/suites/servers/compat/testdata", commit[:7]))
}

// openShopOfRelease leaves a shop with replicas of both databases. Its backup in the bucket has one order and one session. Only the
// archive has the second order, and only an hourly copy has the photo.
func openShopOfRelease(t *testing.T, commit string) (*world, *storage.Server) {
	w := newWorld(t, machines.DiskWithNode)
	s3 := storage.Start(t, w.Lab)
	w.UseProgram(lab.Release(t, commit))
	w.Must(addAll)
	w.EnterShop(ordersApp)
	w.openShop("-i 1 -shared uploads")
	w.Show("meshnode db replicate && meshnode set backup_bucket=" + s3.URL + " && meshnode db backup")
	w.Show("curl -f web-2/order && meshnode exec shop -node web-1 -- sh -c 'echo smile >uploads/photo'", "^2$")
	ordered := w.PassSecond()

	w.AwaitProtected()
	w.AwaitRedisProtected()
	w.AwaitArchive(ordered)
	w.AwaitFor(3*time.Minute, "[ $(meshnode data list shop | grep -cE '^web-1 +(web-2|bucket) ') = 2 ]")
	return w, s3
}

func TestRecordDatabases(t *testing.T) {
	if *machines.Record == "" {
		t.Skip("needs -record with the commit of a release")
	}
	w, s3 := openShopOfRelease(t, *machines.Record)
	to := fixture.Mkdir(t, findRecording(t, *machines.Record))
	w.Must("meshnode snapshot save -force " + to + "/databases.snap")
	w.Must(fmt.Sprintf("meshnode db list -json >%s/databases.json && cp ~/.config/meshnode/prod.key %[1]s/test-cluster.key", to))
	fixture.RunShell(t, s3.Download(), "tar --owner=0 --group=0 -czf "+to+"/bucket.tar.gz .")
	w.OnEachServer("systemctl stop meshnode")
	// The archive takes 5 MB, and the bucket has one in the same format.
	w.Must(`mkdir ~/folders && cd ~/folders && for i in 1 2 3; do mkdir h$i
		ssh root@web-$i tar -C /var/lib/meshnode --anchored --exclude=./{run,logs,homes,tmp,releases,copies/postgres} -c . |
			tar -xC h$i; done &&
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
			if fixture.IsBefore(commit, fixture.PreviewsRelease) { // it has no archive, and no hourly copies
				w.Show(showShop, "^1$", "^ann$")
				return
			}
			w.Show(showShop+" && curl -f web-1/photo", "^2$", "^ann$", "^smile$")
		})
	}
}

func TestRecordedSnapshotsOfDatabasesAreRestored(t *testing.T) {
	for _, commit := range fixture.Releases() {
		if fixture.IsBefore(commit, fixture.PreviewsRelease) {
			continue
		}
		t.Run(commit[:7], func(t *testing.T) {
			w, from := newWorld(t, machines.DiskWithNode), findRecording(t, commit)
			w.UseProgram(lab.Binary(t))
			w.Show("meshnode server add -key-file " + from + "/test-cluster.key root@web-1")
			w.Show("meshnode snapshot restore -yes -rehearsal " + from + "/databases.snap")
			w.Show(showShop+" && curl -f web-1/photo", "^2$", "^ann$", "^smile$")
		})
	}
}

func TestReplicasOfTheLastReleaseAreUpgraded(t *testing.T) {
	w, _ := openShopOfRelease(t, fixture.LastRelease())
	const listProcesses = `meshnode pid shop | sort && sql 'select pg_postmaster_start_time()' &&
		meshnode db shell redis -- info server | grep run_id`
	processes, before := w.Show(listProcesses), w.PassSecond()

	w.UseProgram(lab.Binary(t))
	stop := w.visit("http://" + w.Lab.Host(2).IP + "/")
	w.Show("meshnode server upgrade && meshnode status")
	stop()
	w.AwaitArchive(w.PassSecond())
	if w.Show(listProcesses) != processes {
		t.Error("a worker or a database was restarted")
	}

	w.restartFromCold()
	w.AwaitProtected()
	w.AwaitRedisProtected()
	w.Await(showShop)
	w.Show(showShop, "^2$", "^ann$")

	w.Must("meshnode exec shop -node web-1 -- rm uploads/photo && meshnode data restore shop -at " + before + " uploads/photo")
	w.Show("meshnode exec shop -node web-1 -- cat uploads/photo", "^smile$")
	w.Show("curl -f web-1/order && meshnode db restore -yes latest && curl -f web-3/", "^1$")
	w.Show("meshnode db restore -yes -at "+before+" && curl -f web-3/ && meshnode db backup", "^2$")

	primary := w.AwaitProtected()
	w.CutPower(primary)
	w.AwaitFor(machines.FailoverLimit, fmt.Sprintf("curl -fm 2 web-%d/order", 1+primary%servers))
}

// restartFromCold cuts the power of all servers, and then boots them.
func (w *world) restartFromCold() {
	for server := 1; server <= servers; server++ {
		w.CutPower(server)
	}
	for server := 1; server <= servers; server++ {
		w.RestorePower(server)
	}
}
