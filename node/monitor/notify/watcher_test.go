package notify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/monitor/events"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// newTestWatcher returns a watcher on server b, which has one finding while present returns true.
func newTestWatcher(t *testing.T, present func() bool) *Watcher {
	t.Helper()
	st, err := clustertest.Open(t.Context(), t.TempDir(), "b-1")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = st.Close() })
	view := &cluster.View{Node: "b", ID: "b-1", Store: st, Mux: &peerport.Mux{}}
	return New(Options{Cluster: view, Events: events.NewRecorder(filepath.Join(t.TempDir(), events.FileName), view, hclog.NewNullLogger()),
		AppSecrets: func(spec.App) ([]string, error) { return []string{"KEY=hunter2"}, nil },
		ClusterStatus: func(context.Context) api.Status {
			status := api.Status{Cluster: "c", Quorum: true}
			if present() {
				status.Warnings = []api.Warning{
					{Code: "app_failed", App: "web", Severity: api.SeverityCritical, What: "bad hunter2", Since: time.Now()}}
			}
			return status
		}})
}

func TestWatcherTellsStartAndEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun time.Time
		w := newTestWatcher(t, func() bool { return time.Since(begun) < time.Minute })
		begun = time.Now()
		var posted, recorded []string
		w.webhook.target = func() (string, error) { return "https://hook.invalid/", nil }
		w.webhook.client.Transport = transportFunc(func(r *http.Request) (*http.Response, error) {
			var c Change
			err := json.NewDecoder(r.Body).Decode(&c)
			posted = append(posted, fmt.Sprint(time.Since(begun), " ", c.Cluster, " ", c.Event, " ", c.Text))
			return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, err
		})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		var running sync.WaitGroup
		running.Go(func() { w.Run(ctx) })
		running.Wait()
		want := []string{"25s c started bad (secret)", "1m35s c resolved over after 1m10s: bad (secret)"}
		if !slices.Equal(posted, want) {
			t.Errorf("got messages %q, want %q", posted, want)
		}
		for _, e := range w.opts.Events.List(api.EventQuery{Lines: 9}) {
			recorded = append(recorded, e.Kind+"/"+e.App+"/"+e.Severity)
		}
		if want := []string{api.EventFinding + "/web/critical", api.EventResolved + "/web/"}; !slices.Equal(recorded, want) {
			t.Errorf("got events %q, want %q", recorded, want)
		}
	})
}

func TestOnlyTheFirstServerWatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestWatcher(t, func() bool { return true })
		poll := func(what string, want int) {
			t.Helper()
			if busy := w.pollFindings(t.Context()); len(w.FirstSeen()) != want || busy != (want > 0) {
				t.Errorf("%s: got %v, busy %v; want %d findings", what, w.FirstSeen(), busy, want)
			}
		}
		poll("alone", 1)
		w.webhook.lastError.Store(new("refused"))
		w.opts.Cluster.SetMembers(map[string]mesh.Member{"a": {Name: "a", Status: mesh.Alive}})
		if poll("after a", 0); w.webhook.lastError.Load() != nil {
			t.Error("a server that sends nothing keeps its failure")
		}
		w.opts.Cluster.SetMembers(map[string]mesh.Member{"a": {Name: "a", Status: mesh.Failed}})
		poll("a has failed", 1)
		w.opts.Cluster.Draining.Store(true)
		poll("stopping", 0)
		if w.opts.Cluster.SetMembers(map[string]mesh.Member{"c": {Name: "c", Status: mesh.Alive}}); !w.isFirst() {
			t.Error("b is not first beside c")
		}
		if !w.isVoter("b") || w.isVoter("c") {
			t.Error("want b as the only voter")
		}
	})
}

func TestNoEndIsSentWithoutItsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		w := newWebhook(func() (string, error) { attempts++; return "", errors.New("sealed") })
		w.isResolved = func(context.Context, string) bool { return true }
		w.sendWithRetries(t.Context(), Change{Event: eventStarted})
		w.sendWithRetries(t.Context(), Change{Event: eventResolved})
		if attempts != 1 || len(w.undelivered) != 0 {
			t.Errorf("got %d attempts and untold %v, want 1 and none", attempts, w.undelivered)
		}
		for range maxQueued + 2 {
			w.enqueue(Change{})
		}
		if got := w.lost.Load(); got != 2 {
			t.Errorf("got %d lost messages, want 2", got)
		}
	})
}
