package database

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/apitest"
	"meshnode/store/spec"
)

func TestAwaitServiceOnANodeThatLearnsOfItLate(t *testing.T) {
	service := spec.App{Name: "shop-postgres", Env: map[string]string{spec.DatabaseMark: "record"}}
	service.Service.Connect, service.Placement.Nodes = "127.0.0.1:25432", []string{"a", "b", "c"}
	var hasAsked atomic.Bool
	client := apitest.StartNode(t,
		api.OpApps.Handle(func(context.Context, api.Request, api.Scope) (api.Apps, error) {
			if !hasAsked.Swap(true) {
				return api.Apps{}, nil
			}
			return api.Apps{service.Name: service}, nil
		}),
		api.OpWorkers.Handle(func(context.Context, api.Request, api.WorkersQuery) ([]api.WorkerStatus, error) {
			return []api.WorkerStatus{{Node: "a", Status: api.WorkerReady}, {Node: "b"}, {Node: "c"}}, nil
		}))
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	err := Command{Client: client}.AwaitService(ctx, api.DatabaseResult{Database: api.Database{App: service.Name}, Target: "a"})
	if err != nil {
		t.Error(err)
	}
}
