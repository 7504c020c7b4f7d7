package control

import (
	"context"
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// recordDataEvery is how often a server looks for written files. Commands and the leader ask the servers that are up, so the record
// only matters once this one is down.
const recordDataEvery = 5 * time.Second

// recordData keeps this server's part of spec.Cluster.Data current, until ctx ends.
func (c *apps) recordData(ctx context.Context) {
	var sharing spec.Selection
	hasSharedPaths := func(_ *spec.Cluster, app spec.App) bool { return len(app.Bundle.SharedPaths) > 0 }
	for pause, shared := recordDataEvery, false; ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		state, sharedBefore := c.cluster.State(), shared
		shared = len(sharing.In(state, hasSharedPaths)) > 0
		if c.cluster.Members() == nil || c.cluster.IsTemporary() || !shared && !sharedBefore && len(state.Data) == 0 {
			continue
		}
		begun := time.Now()
		changes := listDataChanges(state.Data, c.cluster.Node, c.o.Workers.Files.WrittenPaths(), c.cluster.PermanentNames())
		pause = max(recordDataEvery, min(200*time.Since(begun), 10*time.Minute)) // large folders take at most 0.5 % of a core
		if len(changes) == 0 || !c.mayRecordProjects(c.all.gather(ctx, api.Brief())) {
			continue
		}
		for _, change := range changes {
			if _, err := c.cluster.Propose(ctx, fsm.Command{Hold: &change}); err != nil {
				c.log.Debug("the place of shared files is not recorded yet", "err", err)
			}
		}
	}
}

// listDataChanges compares the record with what this server holds. It also removes the servers that are no members any more.
func listDataChanges(recorded spec.DataMap, self string, written map[string][]string, members []string) (changes []fsm.Hold) {
	if !slices.Contains(members, self) { // it knows no configuration yet, or has left
		return nil
	}
	for project, paths := range written {
		if !slices.Equal(recorded[project][self], paths) {
			changes = append(changes, fsm.Hold{Project: project, Node: self, Paths: paths})
		}
	}
	for project, servers := range recorded {
		for node := range servers {
			if !slices.Contains(members, node) || node == self && written[project] == nil {
				changes = append(changes, fsm.Hold{Project: project, Node: node})
			}
		}
	}
	return changes
}
