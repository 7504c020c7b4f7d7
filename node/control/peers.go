package control

import (
	"context"
	"errors"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store"
	"meshnode/store/fsm"
)

// PeerRoutes returns the API routes for peers.
func (c *Control) PeerRoutes() []api.Route {
	return append(c.trail.PeerRoutes(),
		api.OpApply.Handle(c.handleApply), api.OpLocalStatus.Handle(c.handleLocalStatus), api.OpLocalLogs.Handle(c.logs.handleLocalLogs),
		api.OpLocalOrder.Handle(c.logs.handleLocalCommand), api.OpLocalTryWorker.Handle(c.view.handleLocalTrial),
		api.OpLocalExplain.Handle(c.view.handleLocalExplain),
		c.databases.PeerRoute(), api.OpLocalOwnUser.Handle(c.view.self.handleLocalOwnUser),
		api.OpLocalMoveData.Handle(c.recovery.handleMoveData), api.OpLocalSendData.Handle(c.recovery.handleSendData),
		api.OpLocalBackup.Handle(c.recovery.handleLocalBackup), api.OpLocalRestoreShared.Handle(c.recovery.handleLocalRestore),
		c.disk.Route(), api.OpLocalContested.Handle(c.view.self.handleLocalContested),
		api.OpForget.Handle(c.view.handleRemoveServer), api.OpLocalLeave.Handle(c.view.handleLocalLeave),
	)
}

func (c *Control) handleApply(ctx context.Context, _ api.Request, in api.Command) (api.Applied, error) {
	command, err := fsm.Decode(in)
	if err != nil {
		return api.Applied{}, api.Errorf(api.CodeInvalid, "use the same version on all servers", "%s", err)
	}
	if st := c.cluster.Store.Status(); st.State != "leader" {
		return api.Applied{}, api.Errorf(api.CodeNotLeader, "", "this server is not the leader")
	}
	res, err := c.cluster.Store.Apply(ctx, command)
	var notLeader *store.NotLeaderError
	if errors.As(err, &notLeader) || errors.Is(err, store.ErrNoLeader) { // leadership was lost; nothing changed
		return api.Applied{}, api.Errorf(api.CodeNotLeader, "", "%s", err)
	}
	return api.Applied{Index: res.Index}, cluster.ToAPIError(err)
}

func (c *Control) handleLocalStatus(_ context.Context, _ api.Request, scope api.Scope) (api.LocalStatus, error) {
	return c.view.self.buildStatus(scope), nil
}
