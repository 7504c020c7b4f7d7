package evidence

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func newSite(packages string) spec.App {
	app := newApp(strings.Fields(packages)...)
	app.Bundle, app.Web.Hosts, app.Placed = spec.Bundle{Name: "files", Project: "shop"}, []string{"shop.test"}, map[string]int{"web-1": 1}
	s := app.Scaling
	s.Clues = DropHandled(s.Clues, app, nil)
	return Choose(app.WithScaling(s))
}

func report(loaded string) api.Observation {
	return api.Observation{HasReport: true, IsCommonJS: true, Packages: SelectPackages(strings.Fields(loaded))}
}

func TestFirstWorkerDecidesTheStep(t *testing.T) {
	sockets, next, module, connected := report("ws"), report("ws next"), report("express"), report("ws")
	sockets.TakesWebSockets, next.TakesWebSockets, module.IsCommonJS = true, true, false
	connected.TakesWebSockets, connected.HasBroker = true, true
	sqlite := api.Observation{Files: map[string]api.FileKind{"@release/shop.db": api.FileSQLite}}
	mixed := api.Observation{Files: map[string]api.FileKind{"@release/uploads": api.FileUploads, "@release/db.json": api.FileOther}}
	for _, tt := range []struct {
		packages string
		seen     api.Observation
		says     string // in the whole message
		step     string // its flags; "none" for an app that has more workers already
		overlaps bool
	}{
		{"express-session", report("express express-session"), "may keep sessions in memory (a guess", "-i max -sticky cookie", true},
		{"express-session pg", report("express express-session"), "in PostgreSQL with connect-pg-simple", "none", false},
		{"express-session connect-redis", report("express-session"), "connect-redis has no connection", "-i max -sticky cookie", true},
		{"express-session sqlite3", sqlite, "seen: SQLite in shop.db", "-i max -on-node web-1 -sticky cookie", true},
		{"multer", report("express"), "if the guess from multer is wrong", "-i max -on-node web-1", true},
		{"multer", mixed, "writes files (seen: db.json)", "", false},
		{"sqlite3", api.Observation{Database: "/srv/shop.db"}, "seen: shop.db", "", false},
		{"ws", report("ws"), "accepts no WebSockets", "-i max", true},
		{"ws", sockets, "seen: it accepts WebSockets", "", true},
		{"ws", next, "a guess from ws", "", true},
		{"ws ioredis", sockets, "connect ioredis to Redis", "", true},
		{"ws ioredis", connected, "", "none", false},
		{"socket.io", report("express socket.io"), "with @socket.io/redis-adapter", "", true},
		{"node-cron", report("express"), "has not loaded node-cron", "-i max", false},
		{"node-cron cron", report("express cron"), "may run timers", "", false},
		{"node-cron", module, "may run timers", "", false},
		{"node-cron", report(""), "may run timers", "", false},
	} {
		data := slices.Sorted(maps.Keys(tt.seen.Files))
		app := Conclude(newSite(tt.packages), tt.seen, data, nil)
		m := DescribeChoice(app, false)
		_, step, _ := strings.Cut(m.Step, "meshnode change shop ")
		if !app.IsLimited() {
			step = "none"
		}
		hasData := len(data) > 0 || tt.seen.Database != ""
		if step != tt.step || !strings.Contains(fmt.Sprint(m), tt.says) || MayOverlap(app) != tt.overlaps ||
			app.Placement.Pinned != hasData {
			t.Errorf("%s with %+v: %+v, %+v, overlaps: %t", tt.packages, tt.seen, m, app.Placement, MayOverlap(app))
		}
	}
}

func TestOnlyAppsLimitedForTheirMemoryMayRunTwice(t *testing.T) {
	for packages, want := range map[string]bool{"ws": true, "express-session": true, "socket.io express-rate-limit": true,
		"ws sqlite3": false, "ws multer": false, "ws lowdb": false, "ws node-cron": false, "ws discord.js": false, "ws mqtt": false} {
		if MayRunTwice(Unpin(newSite(packages))) != want {
			t.Errorf("%s: got %v", packages, !want)
		}
	}
	withFolder := newSite("ws")
	withFolder.Bundle.SharedPaths = []string{"data"}
	for name, app := range map[string]spec.App{"a shared folder": withFolder,
		"the operator's total": newSite("ws").WithOverride(spec.TotalOverride, true),
		"files that it wrote":  Conclude(newSite("ws"), api.Observation{Database: "/srv/shop.db"}, nil, nil)} {
		if MayRunTwice(app) {
			t.Errorf("it may run twice with %s", name)
		}
	}
}

func TestOperatorsOrderAndTotalStopFirst(t *testing.T) {
	app := newApp("ws")
	app.Order = spec.OrderStopFirst
	if !StopsFirst(Choose(app)) || !StopsFirst(newSite("ws").WithOverride(spec.TotalOverride, true)) || StopsFirst(newSite("ws")) {
		t.Error("only the order that meshnode has chosen may be relaxed")
	}
}

func TestLaterFactsAreReported(t *testing.T) {
	streams, shared := report("ws"), report("ws")
	streams.HasStreams, shared.HasStreams, shared.HasBroker = true, true, true
	written := api.Observation{Files: map[string]api.FileKind{"@release/db.json": api.FileOther}}
	uploaded := api.Observation{Files: map[string]api.FileKind{"@release/uploads": api.FileUploads}}
	for _, tt := range []struct {
		packages         string
		first, later     api.Observation
		workers, servers int
		says             string
		isCertain        bool
	}{
		{"", report(""), report(""), 6, 3, "", false},
		{"", report(""), streams, 6, 3, "may miss the events of other workers", false},
		{"", report(""), api.Observation{HasStreams: true}, 6, 3, "", false},
		{"", report(""), shared, 6, 3, "", false},
		{"ws pg-listen", report("ws"), streams, 6, 3, "", false},
		{"ws ioredis", report("ws"), streams, 6, 3, "ioredis has no connection", true},
		{"ws ioredis", report("ws"), shared, 6, 3, "", false},
		{"ws", report("ws"), report("ws"), 6, 3, "", false},
		{"ws", report("ws"), streams, 6, 3, "visitors open streams", false},
		{"node-cron", report("express"), report("express node-cron"), 6, 3, "may run timers", false},
		{"node-cron", report("express"), report("express"), 1, 1, "has not loaded node-cron", false},
		{"node-cron", report("express node-cron"), report("express node-cron"), 1, 1, "", false},
		{"multer", report(""), uploaded, 2, 1, "", false},
		{"multer", report(""), written, 2, 1, "writes files (seen: db.json)", false},
	} {
		app := Conclude(newSite(tt.packages), tt.first, nil, nil)
		if tt.workers > 1 {
			app = Withdraw(app)
		}
		now := Running{Seen: tt.later, Data: slices.Sorted(maps.Keys(tt.later.Files)), Workers: tt.workers, Servers: tt.servers}
		m, isCertain := Review(app, now)
		if (m.What == "") != (tt.says == "") || !strings.Contains(m.What, tt.says) || isCertain != tt.isCertain ||
			(m.What != "" && !strings.Contains(m.JoinAdvice(), "meshnode ")) {
			t.Errorf("%+v: got %+v, %t", tt, m, isCertain)
		}
	}
}

func TestRevalidationThatReachesOneWorker(t *testing.T) {
	for _, tt := range []struct {
		project      Project
		lacksPreload bool
		isLimited    bool
	}{
		{Project{Revalidation: "app/save.js", NextMajor: 16}, false, false},
		{Project{Revalidation: "app/save.js"}, false, false},
		{Project{NextMajor: 14}, true, false},
		{Project{Revalidation: "app/save.js", NextMajor: 14}, false, true},
		{Project{Revalidation: "app/save.js", NextMajor: 16}, true, true},
	} {
		seen := api.Observation{LacksPreload: tt.lacksPreload}
		running := newSite("").WithScaling(spec.Scaling{Clues: tt.project.ListClues()})
		running.Placement, running.Workers = spec.Placement{}, 2
		if got := Conclude(Choose(running), seen, nil, nil).Placement.IsSingle(); got != tt.isLimited {
			t.Errorf("%+v: a new app gets one worker: %v", tt, got)
		}
		finding, _ := Review(running, Running{Seen: seen, Workers: 2, Servers: 1})
		if strings.Contains(finding.What, "the pages of only one worker") != tt.isLimited {
			t.Errorf("%+v: the finding of a running app is %q", tt, finding.What)
		}
	}
}
