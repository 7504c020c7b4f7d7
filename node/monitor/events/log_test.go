package events

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
)

func TestCrashLoopsDisplaceOnlyCrashes(t *testing.T) {
	path, at := filepath.Join(t.TempDir(), FileName), time.Unix(1_800_000_000, 0)
	l, count := OpenLog(path), 0
	add := func(app, kind string) {
		count++
		l.Add(api.Event{ID: fmt.Sprint(count), Time: at.Add(time.Duration(count) * time.Second), App: app, Kind: kind, Text: "text"})
		if count%1000 == 0 && l.saveToFile() != nil {
			t.Fatal("not saved")
		}
	}
	add("shop", "worker")
	add("app0", "deploy")
	add("", "server")
	for i := range 19997 {
		add(fmt.Sprint("app", i%30), "worker")
	}
	text, _ := os.ReadFile(path)
	if err := os.WriteFile(path, append(text, `{"id":"cut`...), 0o600); err != nil {
		t.Fatal(err)
	}
	l = OpenLog(path)
	if add("shop", "job"); l.saveToFile() != nil {
		t.Fatal("not saved")
	}
	all := OpenLog(path).List(api.EventQuery{Lines: 2 * api.MaxEvents})
	if len(all) != api.MaxEvents ||
		all[0].ID != "1" ||
		all[1].ID != "2" ||
		all[2].ID != "3" ||
		all[len(all)-1].Kind != "job" {
		t.Errorf("%d events, from %+v to %+v", len(all), all[:3], all[len(all)-1])
	}
	if shown := l.List(api.EventQuery{Lines: 200, Overview: true}); len(shown) != 203 || shown[1].Kind != "deploy" {
		t.Errorf("an overview has %d events, and begins with %+v", len(shown), shown[:3])
	}
	if len(text) > 3*api.MaxEvents*150 {
		t.Errorf("the file has %d bytes", len(text))
	}
}

func TestOneServerTellsOfAnother(t *testing.T) {
	members := func(states ...mesh.Status) map[string]mesh.Member {
		all := make(map[string]mesh.Member)
		for i, status := range states {
			all[string(rune('a'+i))] = mesh.Member{Name: string(rune('a' + i)), Status: status, Since: time.Now()}
		}
		return all
	}
	const up, down = mesh.Alive, mesh.Failed
	for _, c := range []struct {
		before, now map[string]mesh.Member
		self, want  string
	}{
		{members(up, up, up), members(down, up, up), "b", "b has lost contact with a"},
		{members(up, up, up), members(down, up, up), "c", ""},
		{members(down, up, up), members(down, down, up), "c", "c has lost contact with b"},
		{members(down, up, up), members(up, up, up), "b", "b reaches a again, after 0s"}, {members(up), members(up, up), "a", ""},
	} {
		got := ""
		for _, e := range describeMembers(c.before, c.now, c.self, func(mesh.Member) bool { return false }) {
			got += e.Text
		}
		if got != c.want {
			t.Errorf("%s says %q, want %q", c.self, got, c.want)
		}
	}
}

func TestStopExplainsOnlyTheEndOfItsOwnRun(t *testing.T) {
	l, member := OpenLog(filepath.Join(t.TempDir(), FileName)), mesh.Member{Name: "a", StartedAt: time.Unix(2000, 0)}
	l.Add(api.Event{ID: stopID(member), Kind: "server", Text: "the node of a is stopping"})
	if !l.hasAnnouncedStop(member) {
		t.Error("the stop is missed")
	}
	if member.StartedAt = time.Unix(1000, 0); l.hasAnnouncedStop(member) {
		t.Error("a later run, whose clock is behind, has stopped too")
	}
}

func TestCrashesLeaveTheReasonOfAReplacement(t *testing.T) {
	l := OpenLog(filepath.Join(t.TempDir(), FileName))
	for i := range 2 * maxEventsPerGroup {
		x := supervisor.Exit{Worker: supervisor.Worker{App: "shop"}}
		if x.Cause.Failed = i > 0; i == 0 {
			x.Cause.Replaced = "it uses 210 MiB"
		}
		e := DescribeExit(x, "a")
		e.ID, e.Time = fmt.Sprint(i), time.Unix(int64(i), 0)
		l.Add(e)
	}
	if got := l.List(api.EventQuery{Lines: api.MaxEvents})[0].Text; got != "shop/0 on a was replaced: it uses 210 MiB" {
		t.Error(got)
	}
}

func TestKilledWorkerIsAnEvent(t *testing.T) {
	x := supervisor.Exit{Worker: supervisor.Worker{App: "queue"}, Cause: supervisor.ExitCause{Killed: "it did not end in time"}}
	if e := DescribeExit(x, "a"); e.Text != "queue/0 on a was killed: it did not end in time" || e.Severity != api.SeverityWarning {
		t.Errorf("%+v", e)
	}
}

func TestStoredEventsGetTheFieldsThatTheyLack(t *testing.T) {
	path := filepath.Join(t.TempDir(), "events")
	stored := `{"id":"1","kind":"worker","app":"x","text":"x/0 was replaced: it hangs"}
{"id":"2","kind":"deploy","app":"x","severity":"warning","text":"x: release 2 is refused"}
{"id":"3","kind":"finding","app":"x","finding":"app_failed","text":"x on a, b: it crashes"}
`
	if err := os.WriteFile(path, []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}
	got := make(map[string]string)
	for _, entries := range OpenLog(path).groups {
		for _, e := range entries {
			got[e.ID] = e.Code + strings.Join(e.Nodes, "+")
		}
	}
	want := map[string]string{"1": api.EventReplaced, "2": api.EventRefused, "3": "a+b"}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Copies of an event arrive in any order, from the file and from other servers.
func TestEventNeverBecomesPendingAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), FileName)
	l := OpenLog(path)
	for i, step := range []struct {
		code  string
		isNew bool
	}{{api.EventPending, true}, {api.EventPending, false}, {"", true}, {api.EventPending, false}, {"", false}} {
		_, seq := l.listAfter(0)
		isNew := l.Add(api.Event{ID: "1", Kind: api.EventFinding, Finding: "key", Code: step.code})
		toCopy, _ := l.listAfter(seq)
		if isNew != step.isNew || len(toCopy) > 0 != step.isNew {
			t.Errorf("step %d: got new %v and %d to copy, want new %v", i, isNew, len(toCopy), step.isNew)
		}
		err := l.saveToFile()
		if err != nil {
			t.Fatal(err)
		}
	}
	got := OpenLog(path).List(api.EventQuery{Lines: 9})
	if len(got) != 1 || got[0].Code != "" {
		t.Errorf("got %+v, want one event that is not pending", got)
	}
}

func TestOverviewKeepsTheWorstOfOlderEvents(t *testing.T) {
	all := []api.Event{{ID: "1", Kind: "service", Severity: api.SeverityWarning}, {ID: "2", Kind: "service"}, {ID: "3", Kind: "service"}}
	shown := applyLimit(api.EventQuery{Lines: 1, Overview: true}, all)
	if len(shown) != 2 || shown[0].ID != "1" {
		t.Errorf("%+v", shown)
	}
}
