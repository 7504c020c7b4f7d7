package importer

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

var update = flag.Bool("update", false, "write the expected files of testdata anew")

// blankScript matches a script line that the user has to fill in.
var blankScript = regexp.MustCompile(`(?m)^    script: #`)
var staticRoot = regexp.MustCompile(`(?m)^  - name: .*\n    root: `) // a static site has root instead of script
var authFile = regexp.MustCompile(`basic_auth: [^{f\n][^,}\n]*`)

// newAppDir creates a folder with stubs of node and server.js.
func newAppDir(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"server.js", "node"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// fillAndLoad fills in the blank scripts of an imported app file and checks that it loads without errors or warnings.
func fillAndLoad(t *testing.T, dir string, r Result) []spec.App {
	t.Helper()
	users := filepath.Join(dir, ".htpasswd")
	if err := os.WriteFile(users, []byte("ann:{SHA}L55TUjtiq8FBorTWAZ0jy6g129A=\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	text := authFile.ReplaceAllLiteralString(blankScript.ReplaceAllString(r.File, "    script: server.js #"), "basic_auth: "+users)
	if err := os.WriteFile(filepath.Join(dir, "meshnode.yaml"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	apps, warnings, err := appfile.Load(t.Context(), appfile.Source{Path: filepath.Join(dir, "meshnode.yaml"), Dir: dir, Environ: []string{"PATH=" + dir}, Cores: 4})
	if err != nil || len(warnings) > 0 || len(apps) != r.Apps ||
		len(blankScript.FindAllString(r.File, -1))+len(staticRoot.FindAllString(r.File, -1)) != r.Apps {
		t.Errorf("%d apps of %d, %v, %v:\n%s", len(apps), r.Apps, warnings, err, r.File)
	}
	return apps
}

// Each configuration in testdata produces the golden app file and notes next to it.
func TestConfigurations(t *testing.T) {
	found, err := filepath.Glob("testdata/*.conf")
	more, globErr := filepath.Glob("testdata/*.caddy")
	if found = append(found, more...); err != nil || globErr != nil || len(found) < 20 {
		t.Fatalf("%d configurations, %v, %v", len(found), err, globErr)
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
			fillAndLoad(t, newAppDir(t), r)
			var notes strings.Builder
			for _, n := range r.Notes {
				notes.WriteString(strings.TrimPrefix(n.String(), dir+"/") + "\n")
			}
			for ext, text := range map[string]string{".yaml": strings.ReplaceAll(r.File, dir+"/", ""), ".txt": notes.String()} {
				if *update {
					if err := os.WriteFile(name+ext, []byte(text), 0o644); err != nil {
						t.Fatal(err)
					}
				}
				want, err := os.ReadFile(name + ext)
				if err != nil {
					t.Fatal(err)
				}
				if d := cmp.Diff(string(want), text); d != "" {
					t.Errorf("%s (-want +got):\n%s", name+ext, d)
				}
			}
		})
	}
}
