package top

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
)

const hostileText = "\x1b]0;title\a\x1b[2J\r\n日本語のエラー"

// busyView has more apps, findings, events and log lines than fit on a screen. Only app29 has a critical finding.
func busyView() *View {
	v := &View{Width: 80, Height: 24}
	v.Status.Members = []api.MemberStatus{{Node: "web-1", Status: "alive"}}
	v.Status.Warnings = []api.Warning{{App: "app29", Severity: api.SeverityCritical, What: "app29 fails", Remedy: "see its logs"}}
	for i := range 30 {
		long := strings.Repeat(hostileText+" ", i)
		v.Status.Apps = append(v.Status.Apps, api.AppStatus{App: fmt.Sprint("app", i)})
		v.Status.Apps[i].Requests = &api.Traffic{Total: 1, P50: 0.01}
		v.Status.Warnings = append(v.Status.Warnings, api.Warning{Severity: api.SeverityWarning, What: long, Remedy: long})
		v.Events = append(v.Events, api.Event{Time: time.Unix(int64(i), 0), Text: long})
		v.Logs = append(v.Logs, api.LogLine{Text: long})
		v.History = append(v.History, api.Point{Requests: float64(i), Failed: float64(i % 2)})
	}
	return v
}

func TestEveryScreenFitsAndHasOnlyText(t *testing.T) {
	for _, size := range [][2]int{{80, 24}, {200, 60}, {40, 10}, {10, 3}, {1, 1}} {
		for _, keys := range []string{"", "jjj", "\t", "\t\tjj", "\t\t\tjj", "\r"} {
			v := busyView()
			v.Width, v.Height = size[0], size[1]
			snapshot := v.Snapshot
			for _, key := range keys {
				v.handleKey(string(key))
			}
			v.applyResult(fetchResult{app: v.app, snapshot: snapshot})
			lines := v.Lines()
			if len(lines) != v.Height {
				t.Errorf("%v after %q: %d lines", size, keys, len(lines))
			}
			for _, text := range lines {
				if layout.Columns(text) > v.Width || strings.ContainsAny(text, "\x1b\a\r\n") {
					t.Errorf("%v after %q: %q", size, keys, text)
				}
			}
		}
	}
}

func TestAppWithAProblemComesFirst(t *testing.T) {
	v := busyView()
	if shown := strings.Join(v.Lines(), "\n"); !strings.Contains(shown, "▲ app29 fails\n  see its logs") ||
		!strings.Contains(shown, "▲> app29") {
		t.Errorf("the screen:\n%s", shown)
	}
	if v.handleKey("\r"); v.app != "app29" {
		t.Errorf("Enter opens %q", v.app)
	}
}

func TestOldFiguresAreMarked(t *testing.T) {
	v := busyView()
	snapshot := v.Snapshot
	v.applyResult(fetchResult{err: errors.New("no server responds")})
	if shown := strings.Join(v.Lines(), "\n"); !strings.Contains(shown, "these figures are old: no server responds") ||
		!strings.Contains(shown, "app29") {
		t.Errorf("the screen:\n%s", shown)
	}
	if v.applyResult(fetchResult{app: "app3"}) || len(v.Status.Apps) == 0 {
		t.Error("the response for an app that is not open was taken")
	}
	if v.applyResult(fetchResult{snapshot: snapshot}); v.Lines()[1] != "" {
		t.Errorf("after a response: %q", v.Lines()[1])
	}
}

func TestJobBetweenItsRunsLacksNoWorker(t *testing.T) {
	v := &View{Width: 80, Height: 24}
	v.Status.Apps = []api.AppStatus{{App: "backup", Workers: 1, Ended: 1}}
	if shown := strings.Join(v.Lines(), "\n"); !strings.Contains(shown, "has run") || strings.Contains(shown, "0/1") {
		t.Errorf("the screen:\n%s", shown)
	}
}

func TestOldEventsHaveADate(t *testing.T) {
	now := time.Now()
	v := &View{Width: 80}
	v.Events = []api.Event{{Time: time.Date(2020, 3, 4, 3, 12, 7, 0, time.Local), Text: "old"}, {Time: now, Text: "new"}}
	if got := fmt.Sprint(v.drawAllEvents()); !strings.Contains(got, " Mar 4 03:12  old") ||
		!strings.Contains(got, now.Format(" 15:04:05  ")+"new") {
		t.Error(got)
	}
}
