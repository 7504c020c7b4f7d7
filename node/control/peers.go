package control

import (
	"context"
	"errors"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/store"
	"meshnode/store/fsm"
)

// PeerRoutes are the operations that this package answers for peers.
func (c *Control) PeerRoutes() []api.Route {
	return []api.Route{
		api.OpApply.By(c.apply), api.OpLocalStatus.By(c.localStatus), api.OpLocalLogs.By(c.output.localLogs), api.OpLocalTend.By(c.output.tendLocal),
		api.OpLocalExplain.By(c.all.explainLocal), api.OpLocalAudit.By(c.records.localAudit), api.OpCopyAudit.By(c.records.keepCopy),
		api.OpLocalBackup.By(c.rescue.localBackup), api.OpLocalRestoreShared.By(c.rescue.restoreLocalShared),
		api.OpForget.By(c.all.forgetServer), api.OpLocalLeave.By(c.all.leaveSoon),
	}
}

// apply proposes a command of a node that is not the leader; CodeNotLeader where this one is not either.
func (c *Control) apply(ctx context.Context, _ api.Request, in api.Command) (api.Applied, error) {
	command, err := fsm.Decode(in)
	if err != nil {
		return api.Applied{}, api.Errorf(api.CodeInvalid, "use the same version on all servers", "%s", err)
	}
	if st := c.cluster.Store.Status(); st.State != "leader" {
		return api.Applied{}, api.Errorf(api.CodeNotLeader, "", "this server is not the leader")
	}
	res, err := c.cluster.Store.Apply(ctx, command)
	var other *store.NotLeaderError
	if errors.As(err, &other) || errors.Is(err, store.ErrNoLeader) { // not any more: nothing was changed
		return api.Applied{}, api.Errorf(api.CodeNotLeader, "", "%s", err)
	}
	return api.Applied{Index: res.Index}, cluster.AsAPI(err)
}

func (c *Control) localStatus(_ context.Context, _ api.Request, scope api.Scope) (api.LocalStatus, error) {
	return c.all.self.status(scope), nil
}
