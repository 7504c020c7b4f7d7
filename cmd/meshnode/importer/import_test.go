package importer

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/node/appfile"
	"meshnode/store/spec"
)

var update = flag.Bool("update", false, "write the expected files of testdata anew")

// script is a line that waits for a command.
var script = regexp.MustCompile(`(?m)^    script: #`)
var folder = regexp.MustCompile(`(?m)^  - name: .*\n    root: `) // an app of files alone has that in the place of a script
var secrets = regexp.MustCompile(`basic_auth: [^{f\n][^,}\n]*`)

// home makes a folder with a program that the apps may run.
func home(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"server.js", "node"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// filled reads an app file with a command in each line that waits for one. Our own reader must find nothing wrong with it.
func filled(t *testing.T, dir string, r Result) []spec.App {
	t.Helper()
	users := filepath.Join(dir, ".htpasswd")
	if err := os.WriteFile(users, []byte("ann:{SHA}L55TUjtiq8FBorTWAZ0jy6g129A=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	text := secrets.ReplaceAllLiteralString(script.ReplaceAllString(r.File, "    script: server.js #"), "basic_auth: "+users)
	if err := os.WriteFile(filepath.Join(dir, "meshnode.yaml"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	apps, warnings, err := appfile.Load(t.Context(), appfile.Source{Path: filepath.Join(dir, "meshnode.yaml"), Dir: dir, Environ: []string{"PATH=" + dir}, Cores: 4})
	if err != nil || len(warnings) > 0 || len(apps) != r.Apps || len(script.FindAllString(r.File, -1))+len(folder.FindAllString(r.File, -1)) != r.Apps {
		t.Errorf("%d apps of %d, %v, %v:\n%s", len(apps), r.Apps, warnings, err, r.File)
	}
	return apps
}

// Configurations of the kind that people have become the app files beside them.
func TestConfigurations(t *testing.T) {
	found, err := filepath.Glob("testdata/*.conf")
	more, wrong := filepath.Glob("testdata/*.caddy")
	if found = append(found, more...); err != nil || wrong != nil || len(found) < 20 {
		t.Fatalf("%d configurations, %v, %v", len(found), err, wrong)
	}
	dir, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range found {
		t.Run(filepath.Base(name), func(t *testing.T) {
			r, err := Read(Source{Path: filepath.Join(dir, filepath.Base(name))})
			if err != nil {
				t.Fatal(err)
			}
			filled(t, home(t), r)
			var left strings.Builder
			for _, n := range r.Notes {
				left.WriteString(strings.TrimPrefix(n.String(), dir+"/") + "\n")
			}
			for ending, text := range map[string]string{".yaml": strings.ReplaceAll(r.File, dir+"/", ""), ".txt": left.String()} {
				if *update {
					if err := os.WriteFile(name+ending, []byte(text), 0o644); err != nil {
						t.Fatal(err)
					}
				}
				want, err := os.ReadFile(name + ending)
				if err != nil {
					t.Fatal(err)
				}
				if d := cmp.Diff(string(want), text); d != "" {
					t.Errorf("%s (-want +got):\n%s", name+ending, d)
				}
			}
		})
	}
}
