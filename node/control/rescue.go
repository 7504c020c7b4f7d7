package control

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// rescue is for the day on which servers are lost.
type rescue struct {
	base
	asked  atomic.Bool   // this process is to be replaced for a recovery
	follow chan struct{} // wakes followRecovery
}

func (c *rescue) routes() []api.Route {
	return []api.Route{api.OpSnapshot.By(c.snapshot), api.OpRecover.By(c.recover), api.OpRecovered.By(c.recovered),
		api.OpBackup.By(c.backup), api.OpRestoreShared.By(c.restoreShared), api.OpRestoreRecords.By(c.restoreRecords),
		api.OpReseal.By(c.reseal)}
}

// snapshot returns the whole configuration, in a form that older versions read.
func (c *rescue) snapshot(ctx context.Context, _ api.Request, _ api.None) (api.Snapshot, error) {
	state, current, err := c.agreedState(ctx)
	if err != nil {
		return api.Snapshot{}, err
	}
	raw, err := fsm.EncodeState(state.WithoutDeployments())
	return api.Snapshot{Node: c.cluster.Node, Cluster: state.ID, Index: state.Index, Current: current, State: raw}, err
}

// agreedState returns the configuration, and whether a majority has confirmed that it is the present one.
func (c *rescue) agreedState(ctx context.Context) (state *spec.Cluster, current bool, err error) {
	if c.cluster.State().ID == "" {
		return nil, false, c.cluster.NoQuorum()
	}
	err = c.cluster.CatchUp(ctx)
	if code := api.CodeOf(err); err != nil && code != api.CodeNoQuorum && code != api.CodeUnavailable {
		return nil, false, err
	}
	return c.cluster.State(), err == nil, nil
}

// recover has this node go on without the servers that a majority was lost with, or says what that would be. The node takes its own place, as in an upgrade: what was asked for is carried out when the configuration is
// opened, and the workers and listening sockets cross over.
func (c *rescue) recover(ctx context.Context, _ api.Request, q api.RecoverRequest) (api.Recovery, error) {
	if c.cluster.State().ID == "" {
		return api.Recovery{}, c.cluster.NoQuorum()
	}
	j, err := judge(c.cluster.ID, c.askServers(ctx), q.Lost)
	if err != nil {
		return api.Recovery{}, err
	}
	out := api.Recovery{Node: c.cluster.Node, Others: namesOf(j.others), Voters: j.voters, Index: c.cluster.State().Index}
	r := store.Recovery{ID: c.cluster.ID, Cluster: c.cluster.State().ID, Term: j.term, Asked: time.Now()}
	for _, s := range j.lost {
		out.Lost = append(out.Lost, api.LostServer{Node: s.name, ID: s.ID, Addr: s.Addr})
		r.Lost = append(r.Lost, s.ID)
	}
	for _, s := range j.others {
		r.Others = append(r.Others, s.Server)
	}
	if q.DryRun {
		return out, nil
	}
	if err := store.AskRecovery(c.o.Folder.Path("raft"), r); err != nil {
		return api.Recovery{}, fmt.Errorf("nothing was changed: %w", err)
	}
	c.log.Warn("giving up the servers that a majority was lost with, as was asked for", "count", len(r.Lost))
	// The link to this process's own program is open as long as this process is there.
	if err := c.o.Keeper.Upgrade(fmt.Sprintf("/proc/%d/exe", os.Getpid())); err != nil {
		return api.Recovery{}, errors.Join(refuse("nothing was changed, try again", "cannot start anew: %v", err), store.CancelRecovery(c.o.Folder.Path("raft")))
	}
	c.asked.Store(true)
	select {
	case c.follow <- struct{}{}:
	default: // it is followed already
	}
	out.Running = true
	return out, nil
}

// followEvery is the pause between two looks at whether this node is replaced.
const followEvery = 200 * time.Millisecond

// followRecovery takes back what was asked for when this node is not replaced: nobody would expect it any more.
func (c *rescue) followRecovery(ctx context.Context) {
	t := time.NewTicker(followEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.follow:
		}
		for o, err := c.o.Keeper.Outcome(); err != nil || o.Running; o, err = c.o.Keeper.Outcome() {
			select {
			case <-ctx.Done():
				return
			case <-t.C:
			}
		}
		if err := store.CancelRecovery(c.o.Folder.Path("raft")); err != nil {
			c.log.Error("the recovery is not taken back, and would be carried out at the next start", "err", err)
		}
	}
}

// recovered tells how the last recovery went.
func (c *rescue) recovered(context.Context, api.Request, api.None) (api.Recovery, error) {
	if c.asked.Load() { // it is this process's successor that carries it out
		o, err := c.o.Keeper.Outcome()
		return api.Recovery{Running: o.Error == "", Error: o.Error}, err
	}
	r, failed := c.cluster.Store.Recovered()
	if r == nil && failed == nil {
		return api.Recovery{}, nil
	}
	out := api.Recovery{Node: c.cluster.Node, Index: c.cluster.State().Index}
	if r != nil {
		for _, id := range r.Lost {
			out.Lost = append(out.Lost, api.LostServer{Node: cluster.ServerName(id), ID: id})
		}
		for _, s := range r.Others {
			out.Others = append(out.Others, cluster.ServerName(s.ID))
		}
		slices.Sort(out.Others)
	}
	if failed != nil {
		out.Error = failed.Error()
	} else {
		out.Running = !c.cluster.Store.Status().Quorum
	}
	return out, nil
}
