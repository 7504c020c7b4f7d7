package project

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"meshnode/store/spec"
)

func TestPackagesThatAreNotListedDirectly(t *testing.T) {
	for name, tt := range map[string]struct{ manifest, want string }{
		"bundled":   {`{"scripts": {"start": "node dist/server.js"}, "devDependencies": {"lowdb": "1"}}`, "lowdb"},
		"compiled":  {`{"scripts": {"start": "node dist/a.js"}, "dependencies": {"x": "1"}, "devDependencies": {"lowdb": "1"}}`, ""},
		"workspace": {`{"dependencies": {"live": "^1.0.0"}}`, "ws"},
	} {
		root := t.TempDir()
		write := func(dir, manifest string) error {
			return errors.Join(os.MkdirAll(filepath.Join(root, dir), 0o755),
				os.WriteFile(filepath.Join(root, dir, "package.json"), []byte(manifest), 0o644))
		}
		err := errors.Join(write("shop", tt.manifest), write("live", `{"dependencies": {"ws": "1", "live": "1"}}`),
			os.Mkdir(root+"/node_modules", 0o755), os.Symlink("../live", root+"/node_modules/live"))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, clue := range ReadClues(root, spec.App{Dir: root + "/shop"}) {
			got += clue.Source
		}
		if got != tt.want {
			t.Errorf("%s: got the clues %q, want %q", name, got, tt.want)
		}
	}
}

func TestRevalidationInTheSources(t *testing.T) {
	const call = "revalidateTag('a')"
	for _, tt := range []struct{ version, file, config, want string }{
		{"^16.0.1", "app/save.ts", "", "app/save.ts"},
		{"14.2.3", "app/save.ts", "", "app/save.ts, with Next.js 14"},
		{"14.2.3", "app/save.ts", "cacheHandler: './redis.js'", ""},
		{"14.2.3", "node_modules/next/cache.js", "", ""},
	} {
		dir := t.TempDir()
		err := os.CopyFS(dir, fstest.MapFS{"package.json": {Data: []byte(`{"dependencies": {"next": "` + tt.version + `"}}`)},
			tt.file: {Data: []byte(call)}, "next.config.mjs": {Data: []byte(tt.config)}})
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, clue := range ReadClues(dir, spec.App{Dir: dir}) {
			got += clue.Source
		}
		if got != tt.want {
			t.Errorf("%+v: got the clues %q", tt, got)
		}
	}
}
