package deployment

import (
	"fmt"
	"testing"

	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// TestSimulation deploys a project under random faults: broken apps and steps, lost commands, leader changes, server crashes and restarts,
// and cancellations. All apps must end on one version, none may overtake its migration step, and no step may complete twice.
func TestSimulation(t *testing.T) {
	const perCluster = 20
	clusters := uint64(500)
	if testing.Short() {
		clusters = 25
	}
	outcomes := make(map[spec.Outcome]int)
	for seed := range clusters {
		c := newSimCluster(t, seed)
		stepTotal := min(int(seed%4), 1) // in a quarter of the clusters the step runs on every server
		if c.deploy(requestFor(project(1, stepTotal))).State != spec.Done {
			t.Fatalf("seed %d: the first deployment has failed", seed)
		}
		for version, stable := 2, 1; version <= perCluster+1; version++ {
			d := c.deployWithFaults(version, stepTotal)
			if outcomes[d.State]++; d.State == spec.Done {
				stable = version
			}
			if got := c.versions(); got != allAt(stable) {
				t.Fatalf("seed %d, version %d is %s, and the apps are %s: %+v", seed, version, d.State, got, d.Items)
			}
			c.converge()
		}
		for key, count := range c.ended {
			if count > 1 {
				t.Fatalf("seed %d: the step %s has ended %d times", seed, key, count)
			}
		}
	}
	t.Logf("%d deployments: %v", clusters*perCluster, outcomes)
	if minCount := int(clusters) * perCluster / 5; outcomes[spec.Done] < minCount || outcomes[spec.RolledBack] < minCount {
		t.Errorf("the failures are too rare or too common: %v", outcomes)
	}
}

func (c *simCluster) deployWithFaults(version, stepTotal int) spec.Deployment {
	apps := project(version, stepTotal)
	if c.rand.IntN(3) == 0 {
		c.broken[fmt.Sprint(apps[c.rand.IntN(len(apps))].Name, version)] = []string{"all", "a", "b", "c"}[c.rand.IntN(4)]
	}
	r := requestFor(apps)
	r.Deployment.Parallel, r.Deployment.Hold = 1+c.rand.IntN(4), c.rand.IntN(4)/3
	id := c.propose(r)
	d := c.finish(id, func() {
		c.injectFault(id)
		c.round(0.02)
		c.checkStepRanFirst(version)
	})
	clear(c.broken) // a failure noticed too late must not affect the next deployment
	return d
}

func (c *simCluster) injectFault(id uint64) {
	s, anyDown := c.servers[c.rand.IntN(len(c.servers))], false
	for _, other := range c.servers {
		anyDown = anyDown || other.down > 0
	}
	switch dice := c.rand.IntN(200); {
	case s.down > 0 && dice < 40:
		s.down = 0
		c.reboot(s)
	case dice < 3 && !anyDown:
		s.down = tick
		c.reboot(s)
	case dice < 6: // only the node's process restarts
		s.token, s.started = fmt.Sprint(c.rand.Uint64()), map[string]uint64{}
	case dice == 6:
		_ = c.apply(fsm.Command{Proceed: &fsm.Proceed{Deployment: id, Action: fsm.Cancel, Failure: spec.Failure{Why: "taken back"}}})
	case dice > 180:
		_ = c.apply(fsm.Command{Proceed: &fsm.Proceed{Deployment: id, Action: fsm.Promote}})
	}
}

// checkStepRanFirst fails if an app has a version whose migration has not succeeded.
func (c *simCluster) checkStepRanFirst(version int) {
	for name, app := range c.state().Apps.All() {
		if name != "migrate" && app.Env["V"] == fmt.Sprint(version) && c.runsOf(version) == 0 {
			c.t.Fatalf("%s has passed the migration of version %d", name, version)
		}
	}
}

// converge brings all servers back and runs the cluster until they match the configuration.
func (c *simCluster) converge() {
	for _, s := range c.servers {
		s.down = 0
		for name, slot := range s.slots {
			if slot.state == "failed" && name != "migrate" {
				slot.state = "starting"
			}
		}
	}
	for range 100 {
		c.round(0)
		if c.hasConverged() {
			return
		}
	}
	c.t.Fatalf("the servers do not follow %s", c.versions())
}

func (c *simCluster) hasConverged() bool {
	for _, s := range c.servers {
		for name, app := range c.state().Apps.All() {
			slot := s.slots[name]
			if s.seen != c.state() ||
				(s.wants(app) &&
					(slot == nil || slot.release != app.Release || slot.state == "starting")) {
				return false
			}
		}
	}
	return len(c.running) == 0
}
