package databases

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"meshnode/node/portable/api"
)

// interruptEverywhere runs the command once for each of its calls, which fails, with and without its effect.
func interruptEverywhere(t *testing.T, prepare func(*fakeCluster), command func(*fakeCluster) error, check func(*fakeCluster, error)) {
	for _, takesEffect := range []bool{false, true} {
		for call, isOver := 1, false; !isOver; call++ {
			t.Run(fmt.Sprintf("call %d with effect %t", call, takesEffect), func(t *testing.T) {
				isOver = true // also if the test ends early
				c := newFakeCluster(t, "a", "b")
				prepare(c)
				c.calls, c.fault = 0, fault{call, takesEffect}
				err := command(c)
				c.fault, isOver = fault{}, c.failed == ""
				t.Logf("%q has failed, and the result is: %v", c.failed, err)
				if isOver {
					must(t, err)
				}
				check(c, err)
			})
		}
	}
}

// runMonitors does what each server does every few seconds.
func (c *fakeCluster) runMonitors() {
	for _, name := range c.listNames() {
		in := c.servers[name].instances
		for _, r := range in.listRecords() {
			in.checkDatabase(c.t.Context(), r, in.shareInstance(c.t.Context()))
		}
	}
}

// checkServed wants one of the data where the apps are sent, and writable.
func (c *fakeCluster) checkServed(allowed ...string) {
	c.t.Helper()
	r, home := c.readRecord(), c.findHome()
	data, exists := home.data[""]
	served := c.State().Apps.Get(r.App).Placement.Nodes
	if !exists ||
		!slices.Contains(allowed, data) ||
		home.isFrozen ||
		r.isIncomplete() ||
		!slices.Equal(served, []string{r.Node}) {
		c.t.Errorf("%s has %q, frozen: %t, and the service is on %q; want one of %q", r.Node, home.data, home.isFrozen, served, allowed)
	}
}

func (c *fakeCluster) checkOnlyOn(node string) {
	c.t.Helper()
	for name, s := range c.servers {
		_, exists := s.data[""]
		if exists != (name == node) || c.readRecord().Node != node {
			c.t.Errorf("%s has %q, and the record names %s; want it only on %s", name, s.data, c.readRecord().Node, node)
		}
	}
}

// checkReachable wants the data in the database, or in a former one that is listed.
func (c *fakeCluster) checkReachable(data string) {
	c.t.Helper()
	for _, place := range append(c.readRecord().Former, api.DatabaseCopy{}) {
		dump, err := c.run(api.DatabaseDump, api.DatabaseRequest{Copy: place.Name}, "")
		if err == nil && extractData(dump) == data {
			return
		}
	}
	c.t.Errorf("no listed database has %q; a has %q, and b has %q", data, c.servers["a"].data, c.servers["b"].data)
}

func TestInterruptedCreateIsFinishedByRepeatingIt(t *testing.T) {
	create := func(c *fakeCluster) error {
		return c.runPrepared(api.DatabaseCreate, api.DatabaseRequest{Node: "b"}, "")
	}
	interruptEverywhere(t, func(*fakeCluster) {}, create, func(c *fakeCluster, err error) {
		if err == nil {
			c.checkServed("")
		}
		want := ""
		_, exists := c.servers["b"].data[""]
		if exists {
			want, c.servers["b"].data[""] = "early", "early"
		}
		must(c.t, create(c))
		c.checkServed(want)
		c.checkOnlyOn("b")
	})
}

func TestInterruptedRestoreLosesNothing(t *testing.T) {
	for _, target := range []string{"a", "b"} {
		restore := func(c *fakeCluster) error {
			return c.runPrepared(api.DatabaseRestore, api.DatabaseRequest{Node: target}, "file\nnew")
		}
		t.Run("on "+target, func(t *testing.T) {
			interruptEverywhere(t, func(c *fakeCluster) { c.createShop("a", "old") }, restore, func(c *fakeCluster, err error) {
				c.runMonitors()
				c.checkServed("old", "new")
				if err != nil {
					must(c.t, restore(c))
				}
				c.checkServed("new")
				c.checkOnlyOn(target)
				c.checkReachable("old")
			})
		})
	}
}

func TestInterruptedMoveLosesNothing(t *testing.T) {
	move := func(c *fakeCluster) error { return c.runPrepared(api.DatabaseMove, api.DatabaseRequest{Node: "b"}, "") }
	interruptEverywhere(t, func(c *fakeCluster) { c.createShop("a", "old") }, move, func(c *fakeCluster, _ error) {
		c.runMonitors()
		c.checkServed("old")
		c.findHome().data[""] = "written since"
		if c.readRecord().Node == "a" {
			must(c.t, move(c))
		}
		c.checkServed("written since")
		c.checkOnlyOn("b")
	})
}

func TestInterruptedDeleteIsFinishedByRepeatingIt(t *testing.T) {
	prepare := func(c *fakeCluster) {
		c.createShop("a", "old")
		must(c.t, c.runPrepared(api.DatabaseMove, api.DatabaseRequest{Node: "b"}, ""))
		must(c.t, c.passNight())
	}
	remove := func(c *fakeCluster) error {
		_, err := c.run(api.DatabaseDelete, api.DatabaseRequest{}, "")
		return err
	}
	interruptEverywhere(t, prepare, remove, func(c *fakeCluster, err error) {
		c.runMonitors()
		if err != nil && c.State().HasDatabases() {
			must(c.t, remove(c))
		}
		if c.State().HasDatabases() || c.State().Apps.Len() > 0 {
			c.t.Error("its record or its service is left")
		}
		for name, s := range c.servers {
			files, _ := filepath.Glob(filepath.Join(s.folder, "*", "*"))
			isWarnedOf := c.failed == "ask "+name+" to "+string(peerPrune)
			if len(s.data) > 0 || (len(files) > 0 && !isWarnedOf) {
				c.t.Errorf("%s still has %q and %q", name, s.data, files)
			}
		}
	})
}

func TestInterruptedNightIsMadeUpFor(t *testing.T) {
	prepare := func(c *fakeCluster) {
		c.createShop("a", "old")
		c.setBucket()
		must(c.t, c.passNight())
		c.findHome().data[""] = "new"
	}
	interruptEverywhere(t, prepare, (*fakeCluster).passNight, func(c *fakeCluster, _ error) {
		c.now = c.now.Add(retryInterval)
		must(c.t, c.findLeader().backups.takeDueBackups(c.t.Context()))
		last := c.readRecord().findLastBackup()
		complete, _ := listSets(c.listObjects(), "", c.now)
		for _, name := range []string{last.Name, complete[0].Name} {
			dump, err := c.run(api.DatabaseDump, api.DatabaseRequest{Copy: name}, "")
			if err != nil || extractData(dump) != "new" || len(last.Others) != 1 {
				c.t.Errorf("%s has %q, %v; the last backup is %+v", name, dump, err, last)
			}
		}
	})
}

func TestMoveBackIsNotTakenForALeftover(t *testing.T) {
	c := newFakeCluster(t, "a", "b")
	c.createShop("a", "old")
	c.servers["a"].isDown = true
	must(t, c.runPrepared(api.DatabaseRestore, api.DatabaseRequest{Node: "b"}, "file\nnew"))
	a := c.servers["a"]
	a.isDown = false
	c.afterAction = func(ctx context.Context, node string, name peerAction) {
		if node == "a" && name == peerLoad { // between the load and the commit
			a.instances.checkDatabase(ctx, c.readRecord(), nil)
		}
	}
	must(t, c.runPrepared(api.DatabaseMove, api.DatabaseRequest{Node: "a"}, ""))
	c.checkServed("new")
	c.checkReachable("old")
}
