package assets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

// localChunks is a real chunk store on a server without peers.
type localChunks struct {
	*bundle.ChunkStore
	codec *bundle.Codec
}

func (c localChunks) Open(_ context.Context, name bundle.Name) (bundle.Root, bundle.Index, error) {
	return c.ChunkStore.Open(name)
}
func (c localChunks) Fetch(context.Context, []bundle.Name) error {
	return errors.New("there is no peer")
}
func (c localChunks) Read(name bundle.Name) ([]byte, error) { return c.Get(name) }

func newChunks(t *testing.T) localChunks {
	t.Helper()
	codec, err := bundle.NewCodec(1)
	if err != nil {
		t.Fatal(err)
	}
	store, err := bundle.OpenChunkStore(t.TempDir(), codec)
	if err != nil {
		t.Fatal(err)
	}
	return localChunks{store, codec}
}

// pack makes a bundle of files like "name", "name=text" or "link->target", and returns its name.
func (c localChunks) pack(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, file := range files {
		name, _, _ := strings.Cut(file, "=")
		name, target, isLink := strings.Cut(name, "->")
		full := filepath.Join(dir, name)
		err := os.MkdirAll(filepath.Dir(full), 0o755)
		if isLink {
			err = errors.Join(err, os.Symlink(target, full))
		} else {
			err = errors.Join(err, os.WriteFile(full, []byte(strings.TrimPrefix(file, name+"=")), 0o644))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	keep := func(_ context.Context, chunks []bundle.Chunk) (err error) {
		for _, chunk := range chunks {
			err = errors.Join(err, c.Put(c.codec.Pack(chunk)))
		}
		return err
	}
	result, err := bundle.Pack(t.Context(), bundle.Source{Dir: dir, Store: keep})
	if err != nil {
		t.Fatal(err)
	}
	return result.Name.String()
}

func siteApp(name, command string) spec.App {
	app := spec.App{Name: name, Dir: spec.InRelease, Command: strings.Fields(strings.ReplaceAll(command, "@", spec.InRelease+"/"))}
	app.Web.Hosts, app.Bundle = []string{name + ".test"}, spec.Bundle{Name: "any", Project: "shop"}
	return app
}

func clusterOf(apps ...spec.App) *spec.Cluster {
	c := &spec.Cluster{}
	for _, app := range apps {
		c.Apps = c.Apps.With(app.Name, app)
	}
	return c
}

func TestWhatIsPublic(t *testing.T) {
	const next = ".next/BUILD_ID .next/static/chunks/app/[id]/page.js .next/static/a.js.map .next/server/chunks/0a1b2c3d.js "
	const nextURL = "/_next/static/chunks/app/[id]/page.js"
	const router = "build/client/assets/manifest-a0540b0f.js"
	withRoot := func(a *spec.App) { a.Web.Root = spec.InRelease + "/dist" }
	withFolder := func(prefix, dir string) func(*spec.App) {
		return func(a *spec.App) { a.Web.Assets.Folders = map[string]string{prefix: spec.InRelease + "/" + dir} }
	}
	for name, c := range map[string]struct {
		command, otherCommand, files, want string
		change                             func(*spec.App)
	}{
		"Next.js":                {command: "npm start", files: next, want: nextURL},
		"Next.js beside an API":  {command: "node @node_modules/.bin/next start", otherCommand: "node @api.js", files: next, want: nextURL},
		"the API beside Next.js": {command: "node @api.js", otherCommand: "npm start", files: next},
		"Next.js in a workspace": {command: "npm start -w apps/web", files: "apps/web/.next/BUILD_ID apps/web/.next/static/a.js",
			want: "/_next/static/a.js"},
		"standalone beside an API": {command: "node @.next/standalone/server.js", otherCommand: "node @api.js", files: next, want: nextURL},
		"basePath and assetPrefix": {command: "npm start", want: "/cdn" + nextURL + " /shop" + nextURL,
			files: next + `.next/required-server-files.json={"config":{"basePath":"/shop","assetPrefix":"https://cdn.test/cdn/"}}`},
		"Nuxt's output alone": {command: "node @server/index.mjs", want: "/_nuxt/builds/meta/7.json /_nuxt/entry.js",
			files: "nitro.json public/_nuxt/entry.js public/_nuxt/builds/latest.json public/_nuxt/builds/meta/7.json " +
				"public/sw.js server/a-0a1b2c3d.js"},
		"the key corrects a prefix": {command: "npm start", change: withFolder("/shop/_astro", "dist/client/_astro"),
			files: "dist/client/_astro/a.js", want: "/shop/_astro/a.js"},
		"SvelteKit with a base": {command: "node build", files: "build/client/shop/_app/version.json build/client/shop/_app/immutable/a.js",
			want: "/shop/_app/immutable/a.js"},
		"Nuxt with a base": {command: "npm start", want: "/shop/_nuxt/a.js",
			files: `.output/nitro.json .output/public/_nuxt/a.js .output/server/chunks/nitro/nitro.mjs="baseURL":"/shop/","buildId":"9"`},
		"Astro with a base": {command: "node @dist/server/entry.mjs", otherCommand: "node @api.js", want: "/shop/_astro/a.js",
			files: `dist/client/_astro/a.js dist/server/chunks/server_V.mjs="base":"/shop","a":{"options":{"base":"/tmp"}}`},
		"React Router with a base": {command: "npm start", want: "/shop/assets/manifest-a0540b0f.js",
			files: `build/client/assets/manifest-a0540b0f.js="url":"/shop/assets/manifest-a0540b0f.js"`},
		"an API in the build of another app": {command: "node @build/api.js", otherCommand: "node build", files: router},
		"an API beside a static build":       {command: "node @api.js", otherCommand: "meshnode serve -here @build/client", files: router},
		"a folder that only looks like a build": {command: "node @build/index.js",
			files: "build/index.js build/client/assets/a-0a1b2c3d.js"},
		"root": {command: "node @a.js", change: withRoot,
			want: "/a/index-abcdefgh.js /a/index-xY_-z3Qk.css /a/logo-DxK3a9_f.svg /main.3f9a8.chunk.js",
			files: "dist/a/index-xY_-z3Qk.css=url(/a/logo-DxK3a9_f.svg) dist/a/team-jan-2026.jpg dist/a/customers-export01.json " +
				"dist/a/index-abcdefgh.js dist/a/logo-DxK3a9_f.svg dist/main.3f9a8.chunk.js dist/sw.js " +
				"dist/js/settings.js dist/js/jquery-3.7.1.min.js dist/a/IMG_20260101.jpg dist/a/offer-0a1b2c3d.pdf " +
				"dist/img/id-0a1b2c3d.jpg " +
				"dist/js/html2canvas.min.js dist/js/admin-v2.js dist/js/OpenSans.woff2 dist/a/IMG_1234.jpg dist/a/customers2024.json " +
				"dist/.private/a-0a1b2c3d.js dist2/a-0a1b2c3d.js"},
		"a named folder": {command: "node @a.js", change: withFolder("/s", "out"), want: "/s/a.js /s/m/b.0a1b2c3d.png",
			files: "out/a.js=p+'m/b.0a1b2c3d.png?v' out/m/b.0a1b2c3d.png out/offer-1200x630.png " +
				"out/photo.png out/a.html out/a.js.map out/a.js.map.gz out/ecosystem.config.js"},
		"a shared path": {command: "node @a.js", files: "dist/uploads/a-0a1b2c3d.js",
			change: func(a *spec.App) { withRoot(a); a.Bundle.SharedPaths = []string{"dist/uploads"} }},
	} {
		t.Run(name, func(t *testing.T) {
			chunks, app := newChunks(t), siteApp("web", c.command)
			app.Bundle.Name = chunks.pack(t, strings.Fields(c.files)...)
			if c.change != nil {
				c.change(&app)
			}
			all := clusterOf(app)
			if c.otherCommand != "" {
				all = clusterOf(app, siteApp("other", c.otherCommand))
			}
			m, err := loadManifest(t.Context(), chunks, listServing(appView{config: all, app: app}, nil)[0])
			if err != nil {
				t.Fatal(err)
			}
			var urls []string
			for _, f := range m.files {
				urls = append(urls, f.url)
			}
			if got := strings.Join(urls, " "); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// The chunks listed as needed are enough to rebuild the manifest and serve the assets after garbage collection.
func TestAssetsAreReadFromWhatTheCollectorLeaves(t *testing.T) {
	random, chunks := rand.NewChaCha8([32]byte{55}), newChunks(t)
	files, want := []string{".next/BUILD_ID", `.next/required-server-files.json={"config":{"basePath":"/b"}}`}, make(map[string]string)
	for i, size := range []int{0, 1, 300_000, 8 << 10, 70_000, 0} {
		data := make([]byte, size+400_000)
		_, _ = random.Read(data) // it never fails
		want[fmt.Sprintf("/b/_next/static/%d.js", i)] = string(data[:size])
		files = append(files, fmt.Sprintf(".next/static/%d.js=%s", i, data[:size]),
			fmt.Sprintf(".next/static/%d.js.map=%s", i, data[size:]))
	}
	release := api.AssetRelease{Bundle: chunks.pack(t, files...), Layout: api.AssetLayout{Builds: []string{".next"}}}
	m, err := loadManifest(t.Context(), chunks, release)
	if err != nil {
		t.Fatal(err)
	}
	k := &Manager{opts: Options{AppVersion: neverModified, Chunks: chunks}, sites: map[string]*site{"web": {
		ledger: api.AssetLedger{Releases: []api.AssetRelease{release}}, loads: map[string]*loadState{releaseKey(release): {manifest: m}}}}}
	_, index, _ := chunks.ChunkStore.Open(m.bundle)
	whole, needed := k.ListNeeded()
	if err := chunks.Discard([]bundle.Name{m.bundle}, whole, needed...); err != nil || len(chunks.Missing(index.Names())) == 0 {
		t.Fatalf("nothing was discarded: %v", err)
	}
	if m, err = loadManifest(t.Context(), chunks, release); err != nil {
		t.Fatal(err)
	}
	k.tables.Store("web", &table{previous: []*manifest{m}})
	for url, text := range want {
		asset, err := k.Open(t.Context(), "web", url)
		if err != nil {
			t.Fatal(url, err)
		}
		if got, err := io.ReadAll(asset.Content); err != nil || string(got) != text {
			t.Errorf("%s: %d bytes, want %d; %v", url, len(got), len(text), err)
		}
	}
}

func TestMemoryOfTwentyThousandPaths(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	const count, size = 20_000, 32 << 10 // so each file has a chunk of its own
	load := func() *manifest {
		b := &bundleReader{}
		for i := range count {
			name := fmt.Sprintf(".next/static/chunks/app/(shop)/products/[id]/page-%016x.js", i)
			b.index.Files = append(b.index.Files, bundle.File{Path: name, Size: size})
			b.refs = append(b.refs, chunkRef{span: span{int64(i) * size, size}})
		}
		return newManifest(b, []folderRule{{"/_next/static", ".next/static", frameworkRule}}, nil)
	}
	before := heap()
	m := load()
	used := heap() - before
	if t.Logf("%d paths take %.2f MB", len(m.files), float64(used)/1e6); len(m.files) != count || used >= 4e6 {
		t.Error("want 20,000 paths in less than 4 MB")
	}
}

func TestReport(t *testing.T) {
	const actions = `.next/server/server-reference-manifest.json={"node":{%s},"edge":{},"encryptionKey":"%s"}`
	chunks := newChunks(t)
	for _, c := range []struct {
		previous, key string
		changed       bool
	}{{`"7f":{}`, "new", true}, {`"7f":{}`, "old", false}, {"", "new", false}} {
		previous, app := siteApp("web", "npm start"), siteApp("web", "npm start")
		previous.Bundle.Name = chunks.pack(t, ".next/BUILD_ID", fmt.Sprintf(actions, c.previous, "old"))
		app.Bundle.Name = chunks.pack(t, ".next/BUILD_ID", fmt.Sprintf(actions, "", c.key), ".next/static/css/a.css",
			"admin/dist/assets/a-0a1b2c3d.js", "admin/dist/server/a-0a1b2c3d.js", "lib/settings.js",
			"db/20260101120000-add.js", "lib/oauth2client.js",
			"api/index.js", "api/chunk-ABCD2345.js")
		all := clusterOf(app)
		all.History = map[string][]spec.Past{"web": {{App: previous}}}
		r, err := makeReport(t.Context(), chunks, all, app)
		if err != nil || r.ActionsKeyChanged != c.changed || !slices.Equal(r.Prefixes, []string{"/_next/static/"}) ||
			!maps.Equal(r.Unlisted, map[string]string{"/assets": "admin/dist/assets"}) {
			t.Errorf("%+v: %+v, %v", c, r, err)
		}
	}
}

func TestAppAnswersForWhatHasBecomeALinkOrShared(t *testing.T) {
	chunks, app := newChunks(t), siteApp("web", "node @a.js")
	app.Web.Assets.Folders = map[string]string{"/s": spec.InRelease + "/out/static"}
	load := func(files ...string) []*manifest {
		app.Bundle.Name = chunks.pack(t, files...)
		m, err := loadManifest(t.Context(), chunks, describeRelease(app))
		if err != nil {
			t.Fatal(err)
		}
		return []*manifest{m}
	}
	const dir = "out/static/"
	previous := load(dir+"config.js", dir+"themes/dark.css", dir+"uploads/a.js", dir+"uploads2/a.js")
	app.Bundle.SharedPaths = []string{dir + "uploads"}
	serving := load(dir+"config.js->live.js", dir+"live.js", dir+"themes->.")
	for path, want := range map[string]bool{"/s/config.js": false, "/s/themes/dark.css": false, "/s/uploads/a.js": false,
		"/s/uploads2/a.js": true} {
		if has, _ := (&table{serving: serving, previous: previous}).shouldServe(path); has != want {
			t.Errorf("the former release answers for %s: %v", path, has)
		}
	}
	app.Bundle.SharedPaths = []string{"out"}
	if has, _ := (&table{serving: load("a.js"), previous: previous}).shouldServe("/s/config.js"); has {
		t.Error("the former release answers for a folder inside a shared one")
	}
	app.Web.Root, app.Bundle.SharedPaths = spec.InRelease+"/public", []string{"public"}
	if has, _ := (&table{serving: load("a.js"), previous: previous}).shouldServe("/s/config.js"); !has {
		t.Error("a shared root hides the scripts of another folder")
	}
}
