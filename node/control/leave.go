package control

import (
	"context"
	"errors"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
)

// ErrLeaveRequested is the shutdown cause after a remote request to leave. The node must still drain and call Depart.
var ErrLeaveRequested = errors.New("told to leave the cluster")

// A leaving node waits leaveTimeout for peers to be notified, and demoteTimeout for the leader to remove its Raft vote.
const leaveTimeout, demoteTimeout = 5 * time.Second, 10 * time.Second

// handleLeave removes this node from the cluster. It returns once the peers are notified; the process exits after the response. The wait
// for browsers or jobs may outlast the request, which then succeeds early: the client goes on to wait for the node's end.
func (c *overview) handleLeave(ctx context.Context, _ api.Request, _ api.None) (api.None, error) {
	if err := c.beginLeave(); err != nil {
		return api.None{}, err
	}
	done := make(chan struct{})
	go func() { // the node runs until this ends it
		defer close(done)
		c.drainAndLeave(ctx)
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
	return api.None{}, nil
}

func (c *overview) drainAndLeave(ctx context.Context) {
	c.drain()
	if c.announceLeave(ctx) {
		c.shutdown(ErrLeft)
	} else {
		c.shutdown(nil)
	}
}

// handleLeaveMember makes the named server leave. It does not wait, because draining may outlast the request.
func (c *overview) handleLeaveMember(ctx context.Context, r api.Request, _ api.None) (api.None, error) {
	node := r.Param("node")
	api.Note(ctx, "node", node)
	switch m, known := c.cluster.Members()[node]; {
	case !known:
		return api.None{}, api.Errorf(api.CodeNotFound, "see: meshnode members", "there is no server %q", node)
	case m.Status == mesh.Left:
		return api.None{}, nil
	case m.IsGone():
		return api.None{}, api.Errorf(api.CodeConflict, "it is forgotten within a minute, and joins again if it returns",
			"the temporary server %s cannot be reached", node)
	case m.Status == mesh.Failed:
		return api.None{}, api.Errorf(api.CodeConflict, "if it is gone for good: meshnode force-leave "+api.ShellQuote(node),
			"%s is down", node)
	case node == c.cluster.Node:
		return c.handleLocalLeave(ctx, r, api.None{})
	default:
		ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
		defer cancel()
		_, err := api.Ask(ctx, c.cluster.Client(m), api.OpLocalLeave, api.None{})
		if err != nil && api.CodeOf(err) == "" {
			err = api.Errorf(api.CodeUnavailable, "see: meshnode members", "%s does not answer, and may or may not leave: %v", node, err)
		}
		return api.None{}, err
	}
}

func (c *overview) handleLocalLeave(context.Context, api.Request, api.None) (api.None, error) {
	err := c.beginLeave()
	if err == nil {
		c.shutdown(ErrLeaveRequested)
	}
	return api.None{}, err
}

func (c *overview) beginLeave() error {
	const remedy = "stop the node instead; its configuration is kept"
	node, health := c.cluster.Node, newVoterHealth(c.cluster.PermanentServers(), c.cluster.Members())
	switch voter := c.cluster.IsVoter(); {
	case c.cluster.CountAlive() <= 1:
		return api.Errorf(api.CodeInvalid, remedy, "this is the last server of the cluster, and the configuration would be lost")
	case voter && health.totalVoters == 1 && len(health.nonVoters) == 0:
		return api.Errorf(api.CodeInvalid, remedy, "%s has the only vote, and no permanent server is up to take it", node)
	}
	c.leaving.Store(true)
	return nil
}

// announceLeave notifies the peers and reports whether this server's vote was removed. If not, the quorum may still need its data.
func (c *overview) announceLeave(ctx context.Context) bool {
	leaveCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout) // a drained node must finish leaving
	defer cancel()
	if err := c.cluster.Gossip.Leave(leaveCtx); err != nil {
		c.log.Warn("the other servers may not have heard that this one leaves", "err", err)
	}
	for deadline := time.Now().Add(demoteTimeout); c.cluster.IsVoter(); <-time.After(20 * time.Millisecond) {
		health := newVoterHealth(c.cluster.PermanentServers(), c.cluster.Members())
		others := slices.DeleteFunc(health.voters, func(name string) bool { return name == cluster.ServerName(c.cluster.ID) })
		// Give up early if the live voters, including this one, are no majority.
		if (health.totalVoters > 1 && 2*len(others) < health.totalVoters) || time.Now().After(deadline) {
			c.log.Warn("the other servers have no majority to take this one's vote, so it keeps its data; start it again to bring it back")
			return false
		}
	}
	return true
}

// Depart takes a drained node out of the cluster. It reports whether the node may delete its data.
func (c *Control) Depart(ctx context.Context) bool { return c.view.announceLeave(ctx) }

// IsLeaving reports whether this server is about to give up its vote.
func (c *Control) IsLeaving() bool { return c.view.leaving.Load() }

// IsNeededForMajority reports whether the other servers lose their majority when this one stops.
func (c *Control) IsNeededForMajority() bool {
	health := newVoterHealth(c.cluster.PermanentServers(), c.cluster.Members())
	return c.cluster.IsVoter() && c.cluster.CountAlive() > 1 && health.isBareMajority()
}
