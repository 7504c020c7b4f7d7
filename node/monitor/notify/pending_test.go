package notify

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
)

// runWatcher runs a watcher for a while against a webhook that responds with status, and returns the messages that this has accepted.
func runWatcher(t *testing.T, w *Watcher, status int, span time.Duration) (accepted []string) {
	t.Helper()
	w.webhook.target = func() (string, error) { return "https://hook.invalid/", nil }
	w.webhook.client.Transport = transportFunc(func(r *http.Request) (*http.Response, error) {
		var c Change
		err := json.NewDecoder(r.Body).Decode(&c)
		if status == http.StatusOK {
			accepted = append(accepted, c.Event+" "+c.Finding.Code+" "+c.Finding.Severity)
		}
		return &http.Response{StatusCode: status, Body: http.NoBody}, err
	})
	ctx, cancel := context.WithTimeout(t.Context(), span)
	defer cancel()
	w.Run(ctx)
	return accepted
}

// copyEvents gives a watcher the events of another, as if the server with that name had recorded them.
func copyEvents(from, to *Watcher, node string) {
	for _, e := range from.opts.Events.List(api.EventQuery{Lines: api.MaxEvents}) {
		e.Node = node
		to.opts.Events.Add(e)
	}
}

func TestSuccessorSendsWhatHasNotArrived(t *testing.T) {
	const started, resolved = "started app_failed critical", "resolved app_failed critical"
	for name, c := range map[string]struct {
		status int    // of the webhook, for the first sender
		sender string // a has failed, b is the successor itself, and c runs
		isOver bool   // when the successor starts
		want   []string
	}{
		"the sender has failed":    {http.StatusServiceUnavailable, "a", false, []string{started}},
		"the sender has restarted": {http.StatusServiceUnavailable, "b", false, []string{started}},
		"the sender still retries": {http.StatusServiceUnavailable, "c", false, nil},
		"the finding has ended":    {http.StatusServiceUnavailable, "a", true, []string{started, resolved}},
		"the message has arrived":  {http.StatusOK, "a", false, nil},
		"the message was refused":  {http.StatusNotFound, "a", false, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				first := newTestWatcher(t, func() bool { return true })
				runWatcher(t, first, c.status, 30*time.Second)
				next := newTestWatcher(t, func() bool { return !c.isOver })
				next.opts.Cluster.SetMembers(map[string]mesh.Member{"a": {Name: "a", Status: mesh.Failed}})
				copyEvents(first, next, c.sender)
				if c.sender == "c" {
					next.opts.Cluster.SetMembers(map[string]mesh.Member{"c": {Name: "c", Status: mesh.Alive}})
				}
				got := runWatcher(t, next, http.StatusOK, 5*time.Minute)
				if !slices.Equal(got, c.want) {
					t.Errorf("got %q, want %q", got, c.want)
				}
			})
		})
	}
}

// The end of a finding is sent too, or the receiver would show the alarm for ever.
func TestSuccessorSendsAnEndThatHasNotArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := newTestWatcher(t, func() bool { return true })
		runWatcher(t, first, http.StatusOK, 30*time.Second)
		second := newTestWatcher(t, func() bool { return false })
		copyEvents(first, second, "a")
		runWatcher(t, second, http.StatusServiceUnavailable, 30*time.Second)
		third := newTestWatcher(t, func() bool { return false })
		copyEvents(second, third, "a")
		got := runWatcher(t, third, http.StatusOK, 5*time.Minute)
		if want := []string{"resolved app_failed critical"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// A start that followed its end would leave an alarm that nothing ends.
func TestStartIsNotSentAfterItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		first := newTestWatcher(t, func() bool { return true })
		runWatcher(t, first, http.StatusServiceUnavailable, 30*time.Second)
		next := newTestWatcher(t, func() bool { return false })
		copyEvents(first, next, "a")
		next.opts.Events.Record(api.Event{Kind: api.EventResolved, App: "web", Finding: "app_failed\tweb\t", Text: "over"})
		got := runWatcher(t, next, http.StatusOK, 5*time.Minute)
		if len(got) > 0 {
			t.Errorf("got %q, want nothing", got)
		}
	})
}
