package databases

import (
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/node/databases/archive"
	"meshnode/node/portable/api"
)

// newArchivedShop returns a cluster whose first server has the shop, and has begun its archive.
func newArchivedShop(t *testing.T, names ...string) *fakeCluster {
	c := newFakeCluster(t, names...)
	c.createShop(names[0], "first")
	c.runArchivers(40)
	return c
}

// writeAndWait returns a moment that has the data.
func (c *fakeCluster) writeAndWait(data string, seconds int) time.Time {
	c.now = c.now.Add(time.Second)
	c.findHome().data[""] = data
	at := c.now
	c.findHome().instance.commit(1000)
	c.runArchivers(seconds)
	return at
}

func (c *fakeCluster) expectMoment(at time.Time, want string) {
	c.t.Helper()
	got, err := c.readMoment(at)
	if err != nil || got != want {
		c.t.Errorf("at %v: got %q, want %q: %v", at, got, want, err)
	}
}

func (c *fakeCluster) describeArchive() api.Archive {
	c.t.Helper()
	all, err := c.findLeader().backups.listArchives(c.t.Context(), api.Request{}, api.None{})
	must(c.t, err)
	return all[c.readRecord().App]
}

func (c *fakeCluster) expectArchive(spans int, place string, codes ...string) {
	c.t.Helper()
	shown := c.describeArchive()
	var found []string
	for _, w := range c.findHome().instances.archiver.listFindings() {
		found = append(found, w.Code)
	}
	if len(shown.Spans) != spans || strings.Join(shown.Places, ",") != place || !slices.Equal(found, codes) {
		c.t.Errorf("the archive is %+v with the findings %q; want %d spans on %q with %q", shown, found, spans, place, codes)
	}
}

func TestArchiveWaitsForARebootOfItsServer(t *testing.T) {
	c := newArchivedShop(t, "a", "b", "c")
	c.expectArchive(1, "b")
	c.servers["b"].isDown = true
	at := c.writeAndWait("during the reboot", 140)
	c.expectArchive(0, "", "archive_behind")
	c.servers["b"].isDown = false
	c.runArchivers(20)
	c.expectMoment(at, "during the reboot")
	c.expectArchive(1, "b")
}

func TestArchiveLeavesAServerThatIsFull(t *testing.T) {
	c := newArchivedShop(t, "a", "b", "c")
	c.servers["b"].store.IsFull.Store(true)
	at := c.writeAndWait("second", 160)
	c.expectMoment(at, "second")
	c.expectArchive(1, "c")
	c.servers["c"].store.IsFull.Store(true)
	at = c.writeAndWait("third", 160)
	c.expectMoment(at, "third")
	c.expectArchive(1, "a", "archive_beside")
}

func TestHoleInTheWALIsAGap(t *testing.T) {
	c := newArchivedShop(t, "a", "b")
	before := c.writeAndWait("before", 20)
	c.servers["b"].isDown = true
	lost := c.writeAndWait("lost", 20)
	c.findHome().instance.commit(2 * fakeHold)
	c.findHome().instance.checkpoint()
	c.servers["b"].isDown = false
	c.runArchivers(60)
	after := c.writeAndWait("after", 20)
	c.expectArchive(2, "b", "archive_gap")
	c.expectMoment(before, "before")
	c.expectMoment(after, "after")
	_, err := c.run(api.DatabaseFindMoment, api.DatabaseRequest{At: lost}, "")
	if err == nil || !strings.Contains(err.Error(), "the nearest is -at 2027-") {
		t.Errorf("a moment in the gap: %v", err)
	}
}

// An instance whose disk was set back writes other WAL at the same positions. Joined to the former, it would damage each later recovery.
func TestInstanceThatWasSetBackBeginsAnotherLog(t *testing.T) {
	c := newArchivedShop(t, "a", "b")
	c.writeAndWait("undone", 20)
	instance := c.findHome().instance
	instance.state.Started, instance.salt = c.now, 2
	for _, commit := range instance.commits {
		instance.salts[commit.end] = instance.salt
	}
	c.runArchivers(40)
	logs := archive.ListLogs(c.findLeader().backups.places.Survey(t.Context(), archive.Folder))
	if len(logs) != 2 {
		t.Errorf("there are %d logs", len(logs))
	}
	c.expectMoment(c.writeAndWait("anew", 20), "anew")
}

func TestRestartOfNodeAndInstanceContinuesTheLog(t *testing.T) {
	c := newArchivedShop(t, "a", "b", "c")
	home := c.findHome()
	home.instance.state.Started = c.now.Add(time.Hour)
	c.now = home.instance.state.Started
	home.instances.archiver = newArchiver(home.backups)
	c.servers["b"].isDown = true // it boots later
	at := c.writeAndWait("after the power cut", 40)
	c.servers["b"].isDown = false
	c.runArchivers(20)
	c.expectMoment(at, "after the power cut")
	c.expectArchive(1, "b")
}

func TestArchiveFollowsAMove(t *testing.T) {
	c := newArchivedShop(t, "a", "b", "c")
	before := c.writeAndWait("on a", 0)
	c.now = c.now.Add(5 * time.Second)
	must(t, c.runPrepared(api.DatabaseMove, api.DatabaseRequest{Node: "b"}, ""))
	after := c.writeAndWait("on b", 200)
	c.expectMoment(before, "on a")
	c.expectMoment(after, "on b")
	if len(c.servers["a"].instance.slots) > 0 {
		t.Error("the instance that was left still holds WAL")
	}
}

func TestLastWritesOfALostDatabaseDoNotExpire(t *testing.T) {
	c := newArchivedShop(t, "a", "b", "c")
	must(t, c.passNight())
	c.runArchivers(20)
	last := c.writeAndWait("the last order", 20)
	c.servers["a"].isDown = true
	for range 30 {
		c.now = c.now.Add(day)
		must(t, c.findLeader().backups.tendArchive(t.Context()))
	}
	c.expectMoment(last, "the last order")
}

func TestIdleInstanceKeepsFewObjects(t *testing.T) {
	c := newArchivedShop(t, "a", "b")
	for range 12 {
		c.runArchivers(3600)
		must(t, c.findLeader().backups.pruneArchive(t.Context()))
	}
	objects, _ := c.servers["b"].store.Measure()
	if objects > 3*180 {
		t.Errorf("twelve hours have left %d objects", objects)
	}
	c.expectMoment(c.now.Add(-6*time.Hour), "first")
	c.expectArchive(1, "b")
}
