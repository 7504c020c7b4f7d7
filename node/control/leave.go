package control

import (
	"context"
	"errors"
	"slices"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/cluster"
)

// ErrToldToLeave ends a node that is still to drain and to call Depart, because an operator on another server wants that.
var ErrToldToLeave = errors.New("told to leave the cluster")

// A leaving node waits so long for the others to hear of it, and so long for the leader to take its vote.
const leaveWait, voteWait = 5 * time.Second, 10 * time.Second

// leave takes this node out of the cluster. It returns once the others know; the process ends after the answer is sent.
func (c *overview) leave(ctx context.Context, _ api.Request, _ api.None) (api.None, error) {
	if err := c.beginLeave(); err != nil {
		return api.None{}, err
	}
	c.o.Drain()
	if c.depart(ctx) {
		c.o.End(ErrLeft)
	} else {
		c.o.End(nil)
	}
	return api.None{}, nil
}

// leaveMember has any server leave. It returns when that has begun: a drain may take longer than an answer.
func (c *overview) leaveMember(ctx context.Context, r api.Request, _ api.None) (api.None, error) {
	node := r.Part("node")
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
		return api.None{}, api.Errorf(api.CodeConflict, "if it is gone for good: meshnode force-leave "+api.Word(node), "%s is down", node)
	case node == c.cluster.Node:
		return c.leaveSoon(ctx, r, api.None{})
	case !m.KnowsTemporary():
		return api.None{}, api.Errorf(api.CodeOutdated, "run `meshnode leave` there", "%s runs an older version of meshnode", node)
	default:
		ctx, cancel := context.WithTimeout(ctx, leaveWait)
		defer cancel()
		_, err := api.Ask(ctx, c.cluster.Client(m), api.OpLocalLeave, api.None{})
		if err != nil && api.CodeOf(err) == "" {
			err = api.Errorf(api.CodeUnavailable, "see: meshnode members", "%s does not answer, and may or may not leave: %v", node, err)
		}
		return api.None{}, err
	}
}

func (c *overview) leaveSoon(context.Context, api.Request, api.None) (api.None, error) {
	err := c.beginLeave()
	if err == nil {
		c.o.End(ErrToldToLeave)
	}
	return api.None{}, err
}

// beginLeave refuses the leave of a server that has no successor.
func (c *overview) beginLeave() error {
	const keep = "stop the node instead; its configuration is kept"
	node, t := c.cluster.Node, turnoutOf(c.cluster.PermanentServers(), c.cluster.Members())
	switch voter := c.cluster.IsVoter(); {
	case c.cluster.Alive() <= 1:
		return api.Errorf(api.CodeInvalid, keep, "this is the last server of the cluster, and the configuration would be lost")
	case voter && t.votes == 1 && len(t.waiting) == 0:
		return api.Errorf(api.CodeInvalid, keep, "%s has the only vote, and no permanent server is up to take it", node)
	}
	c.leaving.Store(true)
	return nil
}

// depart tells the others that this server leaves, and reports whether its vote is gone. If not, the majority may need its data.
func (c *overview) depart(ctx context.Context) bool {
	telling, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveWait) // after the drain there is no way back
	defer cancel()
	if err := c.cluster.Gossip.Leave(telling); err != nil {
		c.log.Warn("the other servers may not have heard that this one leaves", "err", err)
	}
	for deadline := time.Now().Add(voteWait); c.cluster.IsVoter(); <-time.After(20 * time.Millisecond) {
		t := turnoutOf(c.cluster.PermanentServers(), c.cluster.Members())
		others := slices.DeleteFunc(t.voting, func(name string) bool { return name == cluster.ServerName(c.cluster.ID) })
		if t.votes > 1 && 2*len(others) < t.votes || time.Now().After(deadline) {
			c.log.Warn("the other servers have no majority to take this one's vote, so it keeps its data; start it again to bring it back")
			return false
		}
	}
	return true
}

// Depart is for a node that has drained. It reports whether the node may delete its data.
func (c *Control) Depart(ctx context.Context) bool { return c.all.depart(ctx) }

// IsLeaving reports whether this server is about to give up its vote.
func (c *Control) IsLeaving() bool { return c.all.leaving.Load() }

// IsNeededForMajority reports whether the other servers lose their majority when this one stops.
func (c *Control) IsNeededForMajority() bool {
	t := turnoutOf(c.cluster.PermanentServers(), c.cluster.Members())
	return c.cluster.IsVoter() && c.cluster.Alive() > 1 && t.isBareMajority()
}
