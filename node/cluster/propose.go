package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

var errNoCluster = errors.New("this server is not part of a cluster yet")

const leaderWaitTimeout = 5 * time.Second

// Propose commits a command through the Raft leader, waiting for one if necessary. It returns once this node has applied the command.
func (v *View) Propose(ctx context.Context, c fsm.Command) (index uint64, err error) {
	err = v.RequireFormat(c.Version())
	if err != nil {
		return 0, err
	}

	err = v.WithLeader(ctx, func() (err error) {
		index, err = v.proposeOnce(ctx, c)
		return err
	})
	return index, ToAPIError(err)
}

// WithLeader calls fn, and retries for up to leaderWaitTimeout while there is no leader. It gives up at once if the quorum is lost.
func (v *View) WithLeader(ctx context.Context, fn func() error) error {
	deadline := time.Now().Add(leaderWaitTimeout)
	for {
		err := fn()
		if !errors.Is(err, store.ErrNoLeader) && api.CodeOf(err) != api.CodeNotLeader && api.CodeOf(err) != api.CodeNoQuorum {
			return err
		}
		if time.Now().After(deadline) || v.checkVoters().isQuorumLost() {
			return v.NoQuorumError()
		}
		t := time.NewTimer(100 * time.Millisecond)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
			return ctx.Err()
		}
	}
}

// A leader that has just stopped or been cut off still appears to be the leader until the next election, so requests need timeouts.
const (
	leaderDialTimeout     = time.Second
	leaderResponseTimeout = 10 * time.Second // longer than Raft's own timeout for a change
)

func (v *View) proposeOnce(ctx context.Context, c fsm.Command) (uint64, error) {
	if v.Store.State().ID == "" {
		return 0, store.ErrNoLeader
	}
	res, err := v.Store.Apply(ctx, c)
	var notLeader *store.NotLeaderError
	if !errors.As(err, &notLeader) {
		return res.Index, err
	}
	prepared, err := c.Prepare()
	if err != nil {
		return 0, err
	}
	raw, err := fsm.Encode(prepared)
	if err != nil {
		return 0, err
	}
	reached := false
	client := api.NewClient(func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, leaderDialTimeout)
		defer cancel()
		c, err := v.Mux.Dial(ctx, peerport.API, notLeader.Addr)
		reached = reached || err == nil
		return c, err
	})
	defer client.Close()
	reqCtx, cancel := context.WithTimeout(ctx, leaderResponseTimeout)
	defer cancel()
	applied, err := api.Ask(reqCtx, client, api.OpApply, raw)
	switch {
	case err == nil:
		return applied.Index, v.Store.WaitIndex(ctx, applied.Index)
	case !reached: // nothing was sent, so the caller can retry with the next leader
		return 0, store.ErrNoLeader
	case api.CodeOf(err) == "": // the leader may have committed the change before dying; a retry could apply it twice
		return 0, fmt.Errorf("%w: %w", store.ErrTimeout, err)
	}
	return 0, err
}

// NoQuorumError explains why the configuration cannot be changed at the moment.
func (v *View) NoQuorumError() *api.Error {
	if v.Store.State().ID == "" {
		return api.Errorf(api.CodeUnavailable, "see the node's own output for what it waits for", "%s", errNoCluster)
	}
	return v.checkVoters().quorumError()
}

type voterHealth struct {
	total   int
	failed  int      // voters that gossip reports as failed or left
	missing []string // names of the voters not known to be alive
}

func (v *View) checkVoters() voterHealth {
	var h voterHealth
	status := make(map[string]mesh.Status)
	for _, m := range v.Members() {
		status[m.ID] = m.Status
	}
	for _, s := range v.Store.Servers() {
		if !s.Voter {
			continue
		}
		h.total++
		if status[s.ID] == mesh.Failed || status[s.ID] == mesh.Left {
			h.failed++
		}
		if status[s.ID] != mesh.Alive {
			h.missing = append(h.missing, ServerName(s.ID))
		}
	}
	return h
}

// isQuorumLost reports whether too few voters remain to elect a leader. Voters not seen yet, as after a full restart, may still appear.
func (h voterHealth) isQuorumLost() bool { return h.total > 0 && h.total-h.failed < h.total/2+1 }

// ToAPIError converts a store error to the matching API error. Other errors are returned unchanged.
func ToAPIError(err error) error {
	if taken, isTaken := errors.AsType[*spec.HostTakenError](err); isTaken {
		return api.HostTakenError(taken)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fsm.ErrConflict):
		return api.Errorf(api.CodeConflict, "look at it and try again", "the app was changed by somebody else at the same time")
	case errors.Is(err, fsm.ErrExists):
		return api.Errorf(api.CodeConflict, "", "an app of that name exists already")
	case errors.Is(err, fsm.ErrRollout):
		return api.Errorf(api.CodeConflict, "wait for its end, or take it back with: meshnode rollback",
			"%sanother release is still being rolled out", strings.TrimSuffix(err.Error(), fsm.ErrRollout.Error()))
	case errors.Is(err, fsm.ErrNotFound):
		return api.Errorf(api.CodeNotFound, "", "there is no such app")
	case errors.Is(err, fsm.ErrInvalid), errors.Is(err, fsm.ErrTooLarge), errors.Is(err, fsm.ErrTooMany):
		return api.Errorf(api.CodeInvalid, "", "%s", err)
	case errors.Is(err, store.ErrTimeout):
		return api.Errorf(api.CodeUnavailable, "look with: meshnode status", "the change may or may not have been made")
	case errors.Is(err, store.ErrBusy), errors.Is(err, store.ErrClosed):
		return api.Errorf(api.CodeUnavailable, "try again", "%s", err)
	}
	return err
}

// quorumError advises bringing servers back only if no majority is reachable. A majority soon elects a leader by itself.
func (h voterHealth) quorumError() *api.Error {
	const prefix = "the configuration cannot be changed: "
	names := strings.Join(h.missing, ", ")
	switch reached := h.total - len(h.missing); {
	case len(h.missing) == 0:
		return api.Errorf(api.CodeNoQuorum, "they elect one in a moment; if it lasts, see the nodes' own output",
			prefix+"the servers have no leader")
	case reached > h.total/2:
		return api.Errorf(api.CodeNoQuorum, "the others elect one in a moment; if it lasts, see the nodes' own output",
			prefix+"the servers have no leader (missing: %s)", names)
	default:
		return api.Errorf(api.CodeNoQuorum,
			"bring the missing servers back, or, if they are gone for good, see: meshnode help recover; traffic goes on meanwhile",
			prefix+"only %d of %d voters can be reached (missing: %s)", reached, h.total, names)
	}
}
