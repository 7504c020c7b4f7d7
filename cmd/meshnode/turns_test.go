package main

import (
	"bytes"
	"context"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// rollouts is a node whose rollouts end only once so many have begun, and not at the first look.
type rollouts struct {
	mu       sync.Mutex
	together int
	begun    []string
	looks    map[string]int
	open     map[string]bool
	beside   map[string]int // how many rollouts were open when an app was committed
}

func (r *rollouts) commit(_ context.Context, _ *api.Client, app string) (api.Change, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.beside[app] = len(r.open)
	r.begun, r.open[app] = append(r.begun, app), true
	return api.Change{App: app, Release: 2}, nil
}

func (r *rollouts) progress(_ context.Context, q api.Request, _ api.ProgressQuery) (api.Progress, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.looks[q.App]++; r.looks[q.App] > 1 && len(r.begun) >= r.together {
		delete(r.open, q.App)
	}
	return api.Progress{Done: !r.open[q.App]}, nil
}

// clientOfRoutes returns the client of a node that answers only the given routes.
func clientOfRoutes(t *testing.T, routes ...api.Route) *api.Client {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	server := api.NewServer(api.Options{Routes: routes, Access: api.Access{Caller: api.SocketCaller}})
	go func() { _ = server.Serve(l) }()
	client := api.NewClient(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", l.Addr().String())
	})
	t.Cleanup(func() {
		client.Close()
		_ = server.Close()
	})
	return client
}

func TestAppsChangeTogether(t *testing.T) {
	apps := []string{"a", "b", "c", "d", "e", "new", "f"}
	for _, parallel := range []int{1, 3} {
		r := &rollouts{together: parallel, looks: map[string]int{}, open: map[string]bool{}, beside: map[string]int{}}
		var out bytes.Buffer
		f := &changeFlags{target: &target{}, wait: time.Minute, parallel: parallel}
		client := clientOfRoutes(t, api.OpProgress.By(r.progress))
		err := f.run(t.Context(), &console{out: &out, errs: &out, poll: time.Millisecond}, client, apps, change{
			do: r.commit, done: func(o outcome) string { return o.App }, independent: func(app string) bool { return app != "new" },
		})
		if err != nil || !slices.Equal(r.begun, apps) || !slices.Equal(strings.Fields(out.String()), apps) {
			t.Fatalf("committed %v, reported %q: %v", r.begun, &out, err)
		}
		for app, others := range r.beside {
			if others >= parallel || others > 0 && (app == "new" || app == "f") {
				t.Errorf("-parallel %d: %s began beside %d others", parallel, app, others)
			}
		}
	}
}

func TestProgramThatMayHoldItsPortChangesAlone(t *testing.T) {
	program := spec.App{Name: "db", Order: spec.OrderStopFirst}
	balanced, forked, job := program, program, program
	balanced.Listen, forked.Process.Fork = []string{":5432"}, true
	job.Restart.Cron, job.Restart.Off = "0 3 * * *", true
	if isIndependent(program, program) {
		t.Error("later apps restart while its port is closed")
	}
	for i, app := range []spec.App{balanced, forked, job} {
		if !isIndependent(app, app) {
			t.Errorf("app %d holds the others up", i)
		}
	}
}
