package events

import (
	"context"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster"
	"meshnode/node/portable/api"
)

func newTestRecorder(t *testing.T) *Recorder {
	t.Helper()
	return NewRecorder(filepath.Join(t.TempDir(), FileName), &cluster.View{Node: "a"}, hclog.NewNullLogger())
}

func wasSignalled(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// wasWoken needs the virtual clock of synctest.
func wasWoken(r *Recorder) (woken bool) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	r.copier.Run(ctx, func(context.Context) bool {
		woken = true
		return true
	})
	return woken
}

func TestOnlyNewTroubleIsNews(t *testing.T) { synctest.Test(t, checkOnlyNewTroubleIsNews) }

func checkOnlyNewTroubleIsNews(t *testing.T) {
	origin, replica := newTestRecorder(t), newTestRecorder(t)
	for _, c := range []struct {
		event      api.Event
		wake, news bool
	}{
		{api.Event{ID: "1", Kind: "app"}, true, false},
		{api.Event{ID: "2", Kind: "server"}, true, true},
		{api.Event{ID: "2", Kind: "server"}, false, false},
		{api.Event{ID: "3", Severity: api.SeverityWarning}, true, true},
		{api.Event{ID: "4", Severity: api.SeverityWarning, Finding: "key"}, true, false},
	} {
		c.event.Text = "text"
		origin.Record(c.event)
		if _, err := replica.handleBatch(t.Context(), api.Request{}, api.EventBatch{Events: []api.Event{c.event}}); err != nil {
			t.Fatal(err)
		}
		for _, r := range []*Recorder{origin, replica} {
			if wake, news := wasWoken(r), wasSignalled(r.Alerts()); wake != c.wake || news != c.news {
				t.Errorf("%+v: got wake %v, news %v", c, wake, news)
			}
		}
	}
	if origin.Alert(); !origin.alertPending.Load() || !wasWoken(origin) || !wasSignalled(origin.Alerts()) {
		t.Error("an alert does not reach the watcher and the holders of copies")
	}
	if _, err := replica.handleBatch(t.Context(), api.Request{}, api.EventBatch{}); err != nil || !wasSignalled(replica.Alerts()) {
		t.Errorf("an empty batch is no alert: %v", err)
	}
}

func TestRecordedEventsAreStampedAndSaved(t *testing.T) {
	r, at := newTestRecorder(t), time.Unix(1000, 0)
	r.Record(api.Event{App: "web"})
	r.Record(api.Event{App: "web", Text: "early", Time: at.Add(-time.Second)})
	r.Record(api.Event{App: "web", Text: "wanted", Time: at})
	r.Record(api.Event{App: "db", Text: "other", Time: at})
	got, err := r.Gather(t.Context(), api.Request{}, api.EventQuery{App: "web", Since: at, Lines: 9})
	if err != nil ||
		len(got) != 1 ||
		got[0].Text != "wanted" ||
		got[0].Node != "a" {
		t.Errorf("got %+v, %v; want the one event of a", got, err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	r.RecordStop(t.Context())
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	saved := OpenLog(r.path)
	if got := saved.List(api.EventQuery{Lines: 9}); len(got) != 4 || got[3].Text != "the node of a is stopping" {
		t.Errorf("got %+v, want three events and the stop", got)
	}
}
