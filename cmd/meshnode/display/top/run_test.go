package top

import (
	"slices"
	"strings"
	"testing"

	"meshnode/node/portable/api"
)

func TestKeysMoveThroughTheView(t *testing.T) {
	type position struct {
		app      string
		tab, row int
		ended    bool
	}
	for typed, want := range map[string]position{
		"j\x1b[B\x1bOB": {row: 3}, "jjjjk\x1b[A\x1bOA": {row: 1}, "kj": {row: 1}, "j\t": {tab: tabServers}, "\t\t\t\t": {},
		"jl": {app: "app0", row: 1}, "\r\x1b": {}, "\r\x7f": {}, "\r\t": {tab: tabServers}, "\t\r": {tab: tabServers},
		"q": {ended: true}, "\x03": {ended: true}, "\x04": {ended: true}, strings.Repeat("j", 40): {row: 29},
	} {
		v, keys, ended := busyView(), make(chan string, len(typed)), false
		v.Status.Warnings, v.Events = v.Status.Warnings[:1], nil
		readKeys(t.Context(), strings.NewReader(typed), keys)
		for key := range keys {
			ended = !v.handleKey(key)
		}
		v.Lines()
		if got := (position{v.app, v.tab, v.row, ended}); got != want {
			t.Errorf("%q: got %+v, want %+v", typed, got, want)
		}
	}
}

func TestRedrawWritesOnlyChangedLines(t *testing.T) {
	if got, want := diffScreen([]string{"a", "b"}, []string{"a", "c", "d"}), "\x1b[2;1H\x1b[2Kc\x1b[3;1H\x1b[2Kd"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFiguresOfAnApp(t *testing.T) {
	v := &View{Width: 100, Height: 24, app: "web"}
	traffic := &api.Traffic{Total: 9, Failed: 7, PerSecond: 30, P50: 0.01, P99: 0.02, Queue: 0.03, Worker: 0.04, Client: 0.05}
	v.Status.Apps = []api.AppStatus{{App: "web", Ready: 1, Workers: 2, Release: 5, Usage: api.Usage{Requests: traffic}}}
	v.Status.Warnings = []api.Warning{{App: "other", Severity: api.SeverityCritical, What: "other fails"}}
	v.History = []api.Point{{}, {Requests: 1}, {Requests: 100, Failed: 9}, {Requests: 100, Slow: 5, Failed: 5}}
	v.Logs = slices.Concat(make([]api.LogLine, 40), []api.LogLine{{Worker: "0", Node: "a", Text: "newest"}})
	shown := strings.Join(v.Lines(), "\n")
	for _, want := range []string{"All is well", " ▁█▒\n", "p50 10 ms, p99 20 ms; mean: queue 30 ms, worker 40 ms, client 50 ms",
		"0@a  newest"} {
		if !strings.Contains(shown, want) {
			t.Errorf("got\n%s\nwant %q in it", shown, want)
		}
	}
	_, rows := v.listRows()
	if got, want := strings.Join(rows[0].cells, " "), "web 10 ms 20 ms 7 30 1/2 "; !strings.HasPrefix(got, want) || rows[0].severity != "" {
		t.Errorf("got %q, marked %q; want %q without a mark", got, rows[0].severity, want)
	}
}
