package registry

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// StartMirror serves Node.js builds in the layout of nodejs.org/dist, and sets the cluster's node_mirror to it. builds maps a version such
// as v24.1.0 to the folder with its bin and lib. It returns the mirror's folder.
func StartMirror(t *testing.T, l *lab.Lab, n *lab.Node, builds map[string]string) string {
	t.Helper()
	dir, platform := t.TempDir(), "linux-"+strings.Replace(runtime.GOARCH, "amd64", "x64", 1)
	var index []map[string]any
	for version, from := range builds {
		index = append(index, map[string]any{"version": version, "lts": "Name", "files": []string{platform}})
		fixture.RunShell(t, fixture.Mkdir(t, filepath.Join(dir, version)), fmt.Sprintf(
			`tar -C %s --hard-dereference --transform 's,^,%[2]s/,S' -c bin lib | gzip -1 >%[2]s.tar.gz; sha256sum *.gz >SHASUMS256.txt`,
			from, "node-"+version+"-"+platform))
	}
	text, err := json.Marshal(index)
	if err != nil {
		t.Fatal(err)
	}
	fixture.WriteFile(t, filepath.Join(dir, "index.json"), string(text))
	n.Must("set", "node_mirror="+serve(t, l, http.FileServer(http.Dir(dir))))
	return dir
}
