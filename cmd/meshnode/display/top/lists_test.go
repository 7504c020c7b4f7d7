package top

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/node/portable/api"
)

func newAppView() *View {
	v := &View{Width: 80, Height: 24, app: "shop"}
	v.Status.Members = []api.MemberStatus{{Node: "web-1", Status: "alive", Uptime: 9}}
	v.Status.Apps = []api.AppStatus{{App: "shop", Ready: 1, Workers: 1}}
	return v
}

func expectOnScreen(t *testing.T, v *View, wanted ...string) (shown string) {
	t.Helper()
	shown = strings.Join(v.Lines(), "\n")
	for _, want := range wanted {
		if !strings.Contains(shown, want) {
			t.Errorf("no %q in:\n%s", want, shown)
		}
	}
	return shown
}

func TestUnknownIsNotWell(t *testing.T) {
	expectOnScreen(t, newAppView(), "All is well")
	for want, change := range map[string]func(*View){
		"▲ web-2 has failed": func(v *View) {
			v.Status.Warnings = []api.Warning{{Severity: api.SeverityCritical, What: "web-2 has failed"}}
		},
		"no answer from web-2": func(v *View) {
			v.Status.Members = append(v.Status.Members, api.MemberStatus{Node: "web-2", Status: "failed"})
		},
		"The state is unknown":  func(v *View) { v.applyResult(fetchResult{err: errors.New("no server responds")}) },
		"Cannot read the logs":  func(v *View) { v.PartialError = "Cannot read the logs." },
		"shop no longer exists": func(v *View) { v.Status.Apps = nil },
	} {
		v := newAppView()
		change(v)
		if shown := expectOnScreen(t, v, want); strings.Contains(shown, "All is well") {
			t.Errorf("all is well in:\n%s", shown)
		}
	}
}

func TestGroupOfEventsIsNamedAfterItsWorst(t *testing.T) {
	v := newAppView()
	v.Events = []api.Event{
		{Kind: "worker", App: "shop", Text: "has failed before", Severity: api.SeverityWarning},
		{Kind: "worker", App: "shop", Text: "has failed again", Severity: api.SeverityWarning},
		{Kind: "worker", App: "shop", Text: "was replaced"},
	}
	expectOnScreen(t, v, "(worst of 3) has failed again", "more events: meshnode events shop -n 4000")
}

func TestCutListsLeadToTheRest(t *testing.T) {
	v := newAppView()
	for i := range 30 {
		v.Status.Apps = append(v.Status.Apps, api.AppStatus{App: fmt.Sprint("app", i)})
		v.Routes = append(v.Routes, api.SiteRoute{App: "shop", Route: fmt.Sprint("GET /", i)})
		v.Events = append(v.Events, api.Event{Time: time.Unix(int64(i), 0), Text: "deployed"})
		v.Logs = append(v.Logs, api.LogLine{Text: fmt.Sprint("line ", i)})
	}
	expectOnScreen(t, v, "more: meshnode routes shop -all", "meshnode events shop -n 4000", "meshnode logs shop -lines 1000", "line 29")
	v.app = ""
	expectOnScreen(t, v, " of 31; ↑↓ for the others", "30 routes: meshnode routes shop -all", "more events: meshnode events -n 4000")
	v.tab, v.HasOlderEvents = tabEvents, true
	expectOnScreen(t, v, "↓ 11 more lines")
	v.row = 100
	expectOnScreen(t, v, "more events: meshnode events -n 4000")
}
