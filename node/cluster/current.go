package cluster

import (
	"context"
	"time"

	"meshnode/store/fsm"
)

// CatchUp returns when this server has every change that was committed before the call. It commits a command that changes nothing.
func (v *View) CatchUp(ctx context.Context) error {
	_, err := v.Propose(ctx, fsm.Command{Found: &fsm.Found{ClusterID: v.State().ID}})
	return err
}

// aloneAfter is how long a server that starts waits for a leader before it goes by the configuration that it has. An election takes 1 to 4 s.
const aloneAfter = 6 * time.Second

// AwaitCurrent returns when this server has the configuration that was agreed on when it started: one of before may want apps that are deleted. Without a leader it
// returns after aloneAfter, so that a server serves without a majority too.
func (v *View) AwaitCurrent(ctx context.Context) {
	limit := time.NewTimer(aloneAfter)
	defer limit.Stop()
	for {
		select {
		case <-v.Store.Current():
			return
		case <-ctx.Done():
			return
		case <-limit.C:
			if v.State().ID != "" && v.Store.LogRefuses() {
				v.Logger.Warn("the disk takes no changes; going on with the configuration of before", "index", v.State().Index)
				return
			}
			if v.State().ID != "" && !v.Store.Status().Quorum {
				v.Logger.Warn("no leader is known; going on with the configuration of before", "index", v.State().Index)
				return
			}
			limit.Reset(time.Second) // it is catching up, or does not belong to a cluster yet
		}
	}
}
