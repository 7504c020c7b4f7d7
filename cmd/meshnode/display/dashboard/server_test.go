package dashboard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/node/portable/api"
)

func newTestSource(t *testing.T, routes ...api.Route) *Source {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s")
	l, err := new(net.ListenConfig).Listen(t.Context(), "unix", path)
	if err != nil {
		t.Fatal(err)
	}
	server, served := api.NewServer(api.Options{Routes: routes, Access: api.Access{Caller: api.SocketCaller}}), make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	client := api.NewClient(func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "unix", path) })
	t.Cleanup(func() {
		client.Close()
		if err := errors.Join(server.Close(), <-served); err != nil {
			t.Error(err)
		}
	})
	return &Source{Name: "prod", Client: client}
}

func statusRoute() api.Route {
	return api.OpStatus.Handle(func(context.Context, api.Request, api.None) (api.Status, error) {
		return api.Status{Node: "a", Quorum: true, Apps: []api.AppStatus{{App: "web"}}}, nil
	})
}

func doRequest(t *testing.T, s *Server, method, url string) *httptest.ResponseRecorder {
	t.Helper()
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, url, nil))
	return w
}

func TestWhoGetsThePage(t *testing.T) {
	s, at := NewServer(newTestSource(t)), &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 80}
	for _, c := range []struct {
		method, url string
		want        int
	}{
		{"GET", s.URL(at), http.StatusOK},
		{"GET", "http://localhost/?key=" + s.key, http.StatusOK},
		{"GET", "http://[::1]:80/?key=" + s.key, http.StatusOK},
		{"GET", "http://localhost/data", http.StatusForbidden},
		{"GET", "http://localhost/?key=" + s.ticket, http.StatusForbidden},
		{"GET", "http://example.com/?key=" + s.key, http.StatusForbidden},
		{"GET", "http://example.com/?ticket=" + s.ticket, http.StatusForbidden},
		{"GET", s.TicketURL(at), http.StatusSeeOther},
		{"GET", s.TicketURL(at), http.StatusForbidden},
		{"POST", s.URL(at), http.StatusMethodNotAllowed},
		{"GET", "http://localhost/other?key=" + s.key, http.StatusNotFound},
		{"GET", "http://localhost/data?key=" + s.key, http.StatusBadGateway},
	} {
		w := doRequest(t, s, c.method, c.url)
		if w.Code != c.want || w.Header().Get("Referrer-Policy") != "no-referrer" || w.Header().Get("Content-Security-Policy") == "" {
			t.Errorf("%s %s: got %d, %v; want %d and both policies", c.method, c.url, w.Code, w.Header(), c.want)
		}
		if got := w.Header().Get("Location"); c.want == http.StatusSeeOther && got != "/?key="+s.key {
			t.Errorf("the ticket leads to %q, want the page", got)
		}
	}
}

func TestDataOfAnApp(t *testing.T) {
	s := NewServer(newTestSource(t, statusRoute(),
		api.OpHistory.Handle(func(_ context.Context, _ api.Request, q api.HistoryQuery) ([]api.Point, error) {
			return []api.Point{{Requests: q.Step.Seconds(), Failed: float64(len(q.App))}}, nil
		}),
		api.OpEvents.Handle(func(_ context.Context, _ api.Request, q api.EventQuery) ([]api.Event, error) {
			return []api.Event{{Text: fmt.Sprintln(q.App, q.Lines, q.Overview)}}, nil
		}),
		api.OpWorkers.Handle(func(_ context.Context, _ api.Request, q api.WorkersQuery) ([]api.WorkerStatus, error) {
			return []api.WorkerStatus{{App: q.App}}, nil
		}),
		api.OpLogs.Handle(func(_ context.Context, q api.LogQuery, emit func(api.LogLine) error) error {
			lost := api.LogLine{Kind: api.KindUnreachable, Node: "b"}
			return errors.Join(emit(lost), emit(api.LogLine{Text: fmt.Sprint(q.Apps, q.Lines)}))
		})))
	for span, step := range map[string]float64{"5m": 5, "1h": 60, "24h": 900, "": 60} {
		body := doRequest(t, s, "GET", "http://localhost/data?app=web&span="+span+"&key="+s.key).Body
		var got Snapshot
		if err := json.Unmarshal(body.Bytes(), &got); err != nil || len(got.Logs) != 1 {
			t.Fatalf("got %s, %v; want a snapshot with one log line", body, err)
		}
		for _, unread := range []string{"the releases", "the app's description", "the logs of b", "the routes"} {
			if !strings.Contains(got.PartialError, "Cannot read "+unread+": ") {
				t.Errorf("%q does not name %s", got.PartialError, unread)
			}
		}
		if got.Name != "prod" ||
			got.Status.Node != "a" ||
			got.History[0].Requests != step ||
			got.History[0].Failed != 3 ||
			got.Events[0].Text != "web 100 true\n" ||
			got.Workers[0].App != "web" ||
			got.Logs[0].Text != "[web] 31" {
			t.Errorf("span %q: got %s, want the figures of web in steps of %v s", span, body, step)
		}
	}
}

func TestStatusIsShownIfAnotherRequestFails(t *testing.T) {
	got, err := newTestSource(t, statusRoute()).Take(t.Context(), Query{})
	if err != nil || !strings.HasPrefix(got.PartialError, "Cannot read the history: there is no route") {
		t.Errorf("got %q, %v; want the error", got.PartialError, err)
	}
}

func TestCachedAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c queryCache[string, int]
		for i, step := range []struct {
			after time.Duration
			query string
			err   error
			want  int // index of the step that fetched the value
		}{
			{0, "a", nil, 0}, {time.Second - 1, "a", nil, 0}, {1, "a", nil, 2}, {0, "a", nil, 2},
			{0, "b", net.ErrClosed, 4}, {0, "b", nil, 5},
		} {
			time.Sleep(step.after)
			got, err := c.get(step.query, time.Second, func() (int, error) { return i, step.err })
			if got != step.want || !errors.Is(err, step.err) {
				t.Errorf("step %d: got %d, %v; want %d, %v", i, got, err, step.want, step.err)
			}
		}
	})
}
