package evidence

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

var update = flag.Bool("update", false, "write the table of docs/scaling.md")

func TestManualHasTheTable(t *testing.T) {
	const page, begin, end = "../../../docs/scaling.md", "<!-- rules -->\n", "<!-- end -->"
	table := "| the app | evidence, such as | highest safe step | to go further |\n| --- | --- | --- | --- |\n"
	addRow := func(r rule, examples string) {
		remedy := strings.Replace(r.remedy, "pgloader (docs/scaling.md#", "[pgloader](#", 1)
		table += fmt.Sprintf("| %s | %s | %s | %s |\n", cmp.Or(r.fact, r.guess), examples, DescribeSpread(r.spread), remedy)
	}
	for _, r := range listRules() {
		var examples []string
		if r.kind == database {
			sqlite := sqliteRule()
			sqlite.fact, r.packages = "has a SQLite database", r.packages[:2]
			addRow(sqlite, "`sqlite3`, `better-sqlite3`, Prisma's provider")
		}
		for _, match := range r.packages {
			names := strings.Fields(match.anyOf)
			example := "`" + strings.Join(names[:min(len(names), 2)], "`, `") + "`"
			if match.unless != "" {
				example += " without a store"
			}
			examples = append(examples, example)
		}
		if r.spread != "" {
			addRow(r, cmp.Or(strings.Join(examples, "; "), "its worker"))
		}
	}
	text, err := os.ReadFile(page)
	head, rest, _ := strings.Cut(string(text), begin)
	have, tail, _ := strings.Cut(rest, end)
	if *update && err == nil {
		have, err = table, os.WriteFile(page, []byte(head+begin+table+end+tail), 0o644)
	}
	if err != nil || have != table {
		t.Errorf("%s is out of date (%v); run this test with -update", page, err)
	}
}

func TestPackagesDecide(t *testing.T) {
	const one, server, all = spec.OneWorker, spec.OneServer, spec.EveryCore
	var site spec.App
	site.Web.Hosts = []string{"shop.test"}
	for _, tt := range []struct {
		packages, variable, provider string
		want                         spec.Spread
	}{
		{"express next @modelcontextprotocol/sdk cookie-session", "", "", all},
		{"pg express-session connect-redis socket.io @socket.io/redis-adapter ws", "", "", all},
		{"express-session pg", "", "", spec.Affinity},
		{"colyseus @colyseus/redis-presence ioredis", "", "", one},
		{"sql.js", "", "", one},
		{"mqtt node-cache", "", "", one},
		{"express-session connect-mongo", "", "", all},
		{"socket.io redis @socket.io/cluster-adapter", "", "", one},
		{"ws", "", "", one},
		{"ws ioredis", "", "", all},
		{"better-sqlite3 pg", "", "", server},
		{"better-sqlite3 pg", "DATABASE_URL=file:app.db", "", server},
		{"better-sqlite3 pg", "DATABASE_URL=postgres://db/shop", "", all},
		{"better-sqlite3 pg", "DATABASE_URL=" + spec.Masked, "", all},
		{"sqlite3 mysql2", "DB_HOST=db", "", all},
		{"sqlite3", "DATABASE_URL=" + spec.Masked, "", server},
		{"lowdb pg", "DATABASE_URL=postgres://db/shop", "", one},
		{"@prisma/client", "", `provider = "sqlite"`, server},
		{"@prisma/client", "", "// provider = \"sqlite\"\n  provider = \"postgresql\"", all},
		{"multer", "", "", server},
		{"multer @aws-sdk/client-s3", "", "", all},
		{"node-cron express-rate-limit", "", "", one},
		{"telegraf", "", "", one},
		{"express-rate-limit", "", "", spec.Affinity},
	} {
		name, value, _ := strings.Cut(tt.variable, "=")
		p := Project{Packages: strings.Fields(tt.packages), Variables: map[string]string{name: value},
			PrismaSchema: "datasource db {\n  " + tt.provider + "\n}"}
		got, clues := Judge(DropHandled(p.ListClues(), site, nil))
		if got != tt.want {
			t.Errorf("%+v: got %s from %v", tt, got, clues)
		}
	}
}

func newApp(packages ...string) spec.App {
	app := spec.App{Name: "shop"}.WithDefaults()
	app.Release = 1
	return app.WithSaved(spec.Saved{Defaults: []string{}, Scaling: spec.Scaling{Clues: Project{Packages: packages}.ListClues()}})
}

func TestChoiceCanBeWithdrawnAndCarried(t *testing.T) {
	for _, name := range []string{"express", "ws", "lowdb", "express-rate-limit"} {
		app := newApp(name)
		chosen := Choose(app)
		if !chosen.SameProcess(app) || !Withdraw(chosen).SameSettings(app) || !Carry(app, chosen).SameSettings(chosen) {
			t.Errorf("%s: chosen %+v, withdrawn %+v", name, chosen, Withdraw(chosen))
		}
	}
}

func TestProgramWithoutPort(t *testing.T) {
	silent := api.Observation{HasNoPort: true}
	if Conclude(Choose(newApp("bullmq")), silent, nil, nil).IsLimited() || Conclude(newApp(), silent, nil, nil).IsLimited() {
		t.Error("a queue's consumer, or an app with a named number, is limited")
	}
	app := Conclude(Choose(newApp()), silent, nil, nil)
	if !app.IsLimited() || app.Placement.Pinned {
		t.Errorf("a bot gets %+v", app.Placement)
	}
	app.Learned = []string{":3000"}
	if !Conclude(app, api.Observation{}, nil, nil).Placement.IsZero() {
		t.Error("a server that was slow to listen stays limited")
	}
}

func TestKeptFilesCountUntilAStoreComes(t *testing.T) {
	data := []string{spec.FoundInRelease + "/db.json"}
	app := Conclude(Choose(newApp()), api.Observation{}, data, nil)
	for _, packages := range []string{"express", "pg", "pg"} {
		clues := Update(app, newApp(packages).Scaling.Clues, data)
		app = Conclude(Carry(newApp().WithScaling(spec.Scaling{Clues: clues}), app), api.Observation{}, data, nil)
		m := DescribeChoice(app, false)
		if !app.Placement.Pinned || HasOutgrownChoice(app) != (packages == "pg") || !strings.Contains(m.What+m.Step, "db.json") {
			t.Errorf("with %s: %+v, %+v", packages, app.Placement, m)
		}
	}
}

func TestLockedScratchFilesAreNoDatabase(t *testing.T) {
	for file, want := range map[string]bool{"/srv/data/LOCK": true, "/tmp/hsperfdata_shop/7": false, "/home/.cache/deno/a.db": false,
		"/tmp/lock (deleted)": false} {
		if IsDatabase(file, true) != want {
			t.Errorf("%s: want %t", file, want)
		}
	}
}

func TestSingleSiblingExcusesNoTimer(t *testing.T) {
	app, sibling := newApp("node-cron", "telegraf", "multer"), spec.App{Name: "worker"}
	sibling.Placement.Total = 1
	left := DropHandled(app.Scaling.Clues, app, []spec.App{app, sibling})
	if !hasKind(left, timers) || !hasKind(left, bot) || !hasKind(left, uploads) {
		t.Errorf("beside a worker: %v", left)
	}
	sibling.Web.Paths = []string{"/upload"}
	left = DropHandled(app.Scaling.Clues, app, []spec.App{app, sibling})
	if !hasKind(left, timers) || hasKind(left, uploads) {
		t.Errorf("beside the app of a path: %v", left)
	}
}

func TestIgnoredDataFolderIsEvidence(t *testing.T) {
	for _, tt := range []struct {
		ignored, packages string
		want              spec.Spread
	}{
		{"node_modules\r\ndata\r\n", "", spec.OneWorker}, {"/public/uploads/*", "pg", spec.OneServer},
		{".data\n# data\ndata/cache", "nuxt", spec.EveryCore}, {"data/", "pg", spec.EveryCore},
	} {
		got, _ := Judge(Project{Packages: strings.Fields(tt.packages), GitIgnore: tt.ignored}.ListClues())
		if got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}
