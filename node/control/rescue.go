package control

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/copies/hourly"
	"meshnode/node/portable/api"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/delivery"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// recoveryController handles snapshots, backups and recovery from a lost quorum.
type recoveryController struct {
	cluster *cluster.View
	keys    *join.Keyring
	files   *delivery.Delivery
	data    *appdata.Store
	keeper  *keeper.Client
	raftDir string
	log     hclog.Logger

	copier     *hourly.Copier
	restarting atomic.Bool   // this process is being replaced for a recovery
	wake       chan struct{} // wakes watchRecovery
}

func (c *recoveryController) routes() []api.Route {
	return []api.Route{api.OpSnapshot.Handle(c.handleSnapshot), api.OpRecover.Handle(c.handleRecover),
		api.OpRecoveryStatus.Handle(c.handleRecoveryStatus),
		api.OpBackup.Handle(c.handleBackup), api.OpRestoreShared.Handle(c.handleRestoreShared), api.OpMoveData.Handle(c.handleMoveData),
		api.OpRestoreRecords.Handle(c.handleRestoreRecords), api.OpForgetData.Handle(c.handleForgetData),
		api.OpReseal.Handle(c.handleReseal), api.OpSealSnapshotKey.Handle(c.handleSealSnapshotKey),
		api.OpOpenSnapshotKey.Handle(c.handleOpenSnapshotKey), api.OpFileCopies.Handle(c.copier.List)}
}

// handleSnapshot returns the whole configuration except deployments.
func (c *recoveryController) handleSnapshot(ctx context.Context, _ api.Request, _ api.None) (api.Snapshot, error) {
	state, current, err := c.latestState(ctx)
	if err != nil {
		return api.Snapshot{}, err
	}
	raw, err := fsm.EncodeState(state.WithoutPreviews().WithoutDeployments())
	return api.Snapshot{Node: c.cluster.Node, Cluster: state.ID, Index: state.Index, Current: current, State: raw}, err
}

// latestState returns the configuration, and whether a quorum has confirmed that it is current.
func (c *recoveryController) latestState(ctx context.Context) (state *spec.Cluster, current bool, err error) {
	if c.cluster.State().ID == "" {
		return nil, false, c.cluster.NoQuorumError()
	}
	err = c.cluster.CatchUp(ctx)
	if code := api.CodeOf(err); err != nil && code != api.CodeNoQuorum && code != api.CodeUnavailable {
		return nil, false, err
	}
	return c.cluster.State(), err == nil, nil
}

// handleRecover restores the quorum by dropping the lost servers. judge checks the other servers' responses and returns a plan if that is
// safe; a dry run ends there. The request is saved, and the keeper (the parent process) restarts the node as in an upgrade, which preserves
// workers and listeners. The new process applies the request when it opens the store.
func (c *recoveryController) handleRecover(ctx context.Context, _ api.Request, q api.RecoverRequest) (api.Recovery, error) {
	if c.cluster.State().ID == "" {
		return api.Recovery{}, c.cluster.NoQuorumError()
	}
	plan, err := judge(c.cluster.ID, c.askServers(ctx), q.Lost)
	if err != nil {
		return api.Recovery{}, err
	}
	out := api.Recovery{Node: c.cluster.Node, Others: namesOf(plan.others), Voters: plan.voters, Index: c.cluster.State().Index}
	r := store.Recovery{ID: c.cluster.ID, Cluster: c.cluster.State().ID, Term: plan.term, Asked: time.Now()}
	for _, s := range plan.lost {
		out.Lost = append(out.Lost, api.LostServer{Node: s.name, ID: s.ID, Addr: s.Addr})
		r.Lost = append(r.Lost, s.ID)
	}
	for _, s := range plan.others {
		r.Others = append(r.Others, s.Server)
	}
	if q.DryRun {
		return out, nil
	}
	if err := store.AskRecovery(c.raftDir, r); err != nil {
		return api.Recovery{}, fmt.Errorf("nothing was changed: %w", err)
	}
	c.log.Warn("recovering from a lost majority: removing the lost servers as requested", "count", len(r.Lost))
	// The /proc link to this binary stays valid for as long as this process runs.
	if err := c.keeper.Upgrade(fmt.Sprintf("/proc/%d/exe", os.Getpid())); err != nil {
		return api.Recovery{}, errors.Join(refuse("nothing was changed, try again", "cannot start anew: %v", err),
			store.CancelRecovery(c.raftDir))
	}
	c.restarting.Store(true)
	select {
	case c.wake <- struct{}{}:
	default: // already signaled
	}
	out.Running = true
	return out, nil
}

const restartPollInterval = 200 * time.Millisecond

// watchRecovery cancels a saved recovery request if the restart fails, so that a later start does not apply it unexpectedly.
func (c *recoveryController) watchRecovery(ctx context.Context) {
	t := time.NewTicker(restartPollInterval)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		}
		for outcome, err := c.keeper.Outcome(); err != nil || outcome.Running; outcome, err = c.keeper.Outcome() {
			select {
			case <-ctx.Done():
				return
			case <-t.C:
			}
		}
		if err := store.CancelRecovery(c.raftDir); err != nil {
			c.log.Error("cannot cancel the recovery; it will run at the next start", "err", err)
		}
	}
}

func (c *recoveryController) handleRecoveryStatus(context.Context, api.Request, api.None) (api.Recovery, error) {
	if c.restarting.Load() { // the next process performs the recovery
		outcome, err := c.keeper.Outcome()
		return api.Recovery{Running: outcome.Error == "", Error: outcome.Error}, err
	}
	r, recoverErr := c.cluster.Store.Recovered()
	if r == nil && recoverErr == nil {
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
	if recoverErr != nil {
		out.Error = recoverErr.Error()
	} else {
		out.Running = !c.cluster.Store.Status().Quorum
	}
	return out, nil
}
