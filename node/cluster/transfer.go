package cluster

import (
	"context"
	"sync"
	"time"

	"meshnode/node/portable/api"
)

// Transfer streams to or from a peer. It gives up once gossip reports the peer down, which is long before the stream would fail.
func (v *View) Transfer(ctx context.Context, node string, op api.TransferOperation, t api.Transfer) error {
	errDown := api.Errorf(api.CodeUnavailable, "", "%s is down", node)
	isUp := func() bool {
		m, isKnown := v.Members()[node]
		return isKnown && m.Status.Up()
	}
	if !isUp() {
		return errDown
	}
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watcher.Go(func() {
		for isUp() {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Second):
			}
		}
		cancel(errDown)
	})
	return v.Client(v.Members()[node]).Transfer(ctx, op, t)
}
