package datascan

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// makeFolder returns a folder with these files, and the times of the deployed ones.
func makeFolder(t *testing.T, deployed, written string) (dir string, times map[string]int64) {
	t.Helper()
	dir, times = t.TempDir(), make(map[string]int64)
	err := unix.Mkfifo(filepath.Join(dir, "pipe.db"), 0o600)
	write := func(name string, mtime time.Time) {
		name, text := filepath.Join(dir, name), map[string]string{".db": "SQLite format 3\x00"}[filepath.Ext(name)]
		err = errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600),
			os.Chtimes(name, mtime, mtime))
	}
	for name := range strings.FieldsSeq(deployed) {
		times[name] = 1000
		write(name, time.UnixMilli(1000))
	}
	for name := range strings.FieldsSeq(written) {
		write(name, time.Now())
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir, times
}

func TestScanOfARelease(t *testing.T) {
	var photos string
	for i := range fewPaths + 1 {
		photos += fmt.Sprintf(" public/%d.png", i)
	}
	for _, c := range []struct{ deployed, written, want string }{
		{"server.js db.json uploads/a.png", "", ""},
		{"db.json", "db.json .secret .db.json.tmp db.json.123456789", ".secret db.json"},
		{"public/app.js", "public/uploads/a/1 public/uploads/b.js", "public/uploads"},
		{"public/logo.png", "public/uploads/1", "public/uploads"},
		{"uploads/.gitkeep", "uploads/7/error.log", "uploads"},
		{"boards/demo.json", "boards/7/cards.json", "boards"},
		{"public/app.js", "public/1.png", "public/1.png"},
		{"public/app.js", photos, "public"},
		{"db/index.js db/app.db", "db/app.db-wal db/app.db-shm", "db/app.db"},
		{"prisma/schema.prisma", "prisma/dev.db", "prisma/dev.db"},
		{"", "tmp/db.sqlite3", "tmp"},
		{"", "tmp/uploads/1 tmp/part", "tmp"},
		{"level/CURRENT level/LOCK level/3.log", "level/3.log", "level"},
		{"public/app.js", "public/config.js public/assets/asset-manifest.json data/transactions.json", "data"},
		{"", "node_modules/x/a.db .next/cache/a.webp .next/trace cache.db logs/a app.log app.log.1.gz a.pid tmp/part .npm/x", ""},
		{"", "data/logs/ann.json logs/app.db vendor/list coverage/plan venv/a", "coverage data logs vendor venv"},
		{"", "dist/main.js dist/logo.png dist/uploads/uploads.controller.js .gen/a.js .gen/b.js .gen/c.json schema.gql", ""},
		{"", "dist/main.js dist/logo.png dist/app.sqlite dist/uploads/1", "dist/app.sqlite dist/uploads"},
		{"dist/main.js", "dist/notes.json dist/swagger.json", "dist/notes.json"},
		{"", "sites/ann/index.html pictures/vendor/1.png", "pictures sites"},
		{"", ".next/standalone/server.js .next/standalone/public/1.png .next/standalone/public/2.png", ""},
		{".next/standalone/server.js", ".next/server/upload/a.html .next/standalone/uploads/1", ".next/standalone/uploads"},
	} {
		dir, times := makeFolder(t, c.deployed, c.written)
		got := Scan(dir, NewBaseline(times, ""))
		if strings.Join(got.Data, " ") != c.want || got.IsPartial {
			t.Errorf("%s written beside %s: got %+v, want %q", c.written, c.deployed, got, c.want)
		}
	}
}

func TestLogsAndCachesAreLocal(t *testing.T) {
	for _, c := range []struct{ deployed, written, want string }{
		{"server.js", "app.log app.log.1.gz cache.db ledger/payments.log logs/a/b tmp/part draft.tmp",
			"app.log app.log.1.gz cache.db draft.tmp ledger logs tmp"},
		{"server.js db.json", "a.pid a.lock .db.json.tmp db.json~ .cache/a .next/trace py/pyvenv.cfg py/a", ""},
		{"server.js", "cache/page.js cache/page.html cache/1.png", "cache/1.png"},
		{"server.js", "logs/app.log logs/app.pid cache/a", "cache/a logs/app.log"},
		{"server.js", "data/a.log data/orders.json", ""},
	} {
		dir, times := makeFolder(t, c.deployed, c.written)
		if got := strings.Join(Scan(dir, NewBaseline(times, "")).Local, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.written, got, c.want)
		}
	}
}

func TestOnlyCodeFromTheStartIsOutput(t *testing.T) {
	dir, times := makeFolder(t, "server.js public/app.js styles/site.less",
		"dist/a1.js xq/main.js xq/lib.js xq/logo.png public/built.css public/theme.css swagger.json db.json")
	baseline := NewBaseline(times, "")
	baseline = baseline.WithStarted(ListStarted(dir, baseline))

	later := time.Now().Add(time.Second)
	const written = "snippets/1.js sites/ann/style.css public/theme.css public/site.css xq/notes.json server.js dist/b2.js"
	for name := range strings.FieldsSeq(written) {
		name = filepath.Join(dir, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600), os.Chtimes(name, later, later))
		if err != nil {
			t.Fatal(err)
		}
	}

	got := Scan(dir, baseline)
	const want = "db.json public/theme.css sites snippets xq/notes.json"
	if strings.Join(got.ListKept(), " ") != want || fmt.Sprint(got.ChangedCode) != "[server.js]" {
		t.Errorf("got %+v, want %s", got, want)
	}
}

func TestDatabaseIsKeptWhereverItIs(t *testing.T) {
	dir, times := makeFolder(t, "node_modules/geo/cities.db", "node_modules/.prisma/dev.db .next/server/shop.db .cache/nx.db .cache/a")
	got := ScanDeeply(dir, NewBaseline(times, ""))
	slices.Sort(got.Data)
	if fmt.Sprint(got.Data, got.Local) != "[.next/server/shop.db node_modules/.prisma/dev.db] [.cache/nx.db]" {
		t.Errorf("got %+v", got)
	}
	if !HasData(dir, "node_modules/.prisma/dev.db", NewKeptBaseline(nil)) {
		t.Error("it does not count once it is kept")
	}
}

func TestScratchPathsAreLeftBehind(t *testing.T) {
	dir, times := makeFolder(t, "server.js", "thumbnails/1.png a.part orders.csv")
	got := Scan(dir, NewBaseline(times, "").WithScratch([]string{"thumbnails", "*.part"})).ListKept()
	if fmt.Sprint(got) != "[orders.csv]" {
		t.Errorf("got %s", got)
	}
}

func TestScanWithoutARelease(t *testing.T) {
	for want, c := range map[string]struct {
		baseline *Baseline
		written  string
	}{
		".config/shop .node-red": {NewHomeBaseline(), `.node-red/flows.json .node-red/settings.js .node-red/package.json .config/shop/a
			.config/nextjs-nodejs/config.json .npm/_logs/a .cache/a .bash_history`},
		"prisma/dev.db public/uploads": {NewBaselineAt(time.Unix(2, 0)), "dist/a.png src/upload/form.tsx public/uploads/a/1 prisma/dev.db"},
	} {
		dir, _ := makeFolder(t, "", c.written)
		got := strings.Join(Scan(dir, c.baseline).Data, " ")
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestHasDataLooksAtOnePath(t *testing.T) {
	dir, times := makeFolder(t, "seeds/a.json app.db", "app.db-wal public/uploads/1 storage/logs/b.log storage/a.log")
	for path, want := range map[string]bool{"app.db": true, "public/uploads": true, "public/other": false,
		"seeds": false, "storage": false} {
		if HasData(dir, path, NewBaseline(times, "")) != want {
			t.Errorf("%s: want %v", path, want)
		}
	}
}

func TestEmptyFolderForData(t *testing.T) {
	for folder, want := range map[string]string{"public/uploads": "public/uploads", "data/tmp": "", "logs": "", "views": ""} {
		dir := t.TempDir()
		err := os.MkdirAll(filepath.Join(dir, folder), 0o700)
		got := Scan(dir, NewBaseline(nil, ""))
		if err != nil || got.EmptyFolder != want || len(got.Data) > 0 {
			t.Errorf("%s: got %+v, %v", folder, got, err)
		}
	}
}
