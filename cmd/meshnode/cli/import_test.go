package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Import prints only the app file to standard output, so that it can be redirected. The file validates once its script is filled in.
func TestImport(t *testing.T) {
	term := offline(t)
	withFile(t, term, "shop.conf", "server {\n  listen 80;\n  server_name shop.example.com;\n  gzip on;\n  location / { proxy_pass http://localhost:3000; }\n}\n")
	path := filepath.Join(term.dir, "shop.conf")
	want := "# Apps for meshnode, from " + path + ". Fill in each empty script, then run: meshnode validate meshnode.yaml\n" +
		"# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.\napps:\n" +
		"  - name: shop\n    script: # the command that listens on port 3000, like server.js or npm start\n    env: { PORT: 3000 }\n    hosts: [shop.example.com]\n" +
		"    tls: off # plain HTTP, as before; without this line the cluster gets a certificate\n    compress: true\n"
	term.expect(t, "import shop.conf", exitDone, want, "differences that need no action:\n"+path+":1: server: requests for unknown "+
		"host names or for an IP address get 404 instead of the first site\n"+
		"1 app, 0 things to do; fill in the commands, then: meshnode validate meshnode.yaml\n")
	withFile(t, term, "meshnode.yaml", want)
	term.expect(t, "validate meshnode.yaml", exitFailed, "", "meshnode: "+filepath.Join(term.dir, "meshnode.yaml")+":4: app shop: script: missing: name the script or program to run\n")
	withFile(t, term, "meshnode.yaml", strings.Replace(want, "script: #", "script: server.js #", 1))
	withFile(t, term, "server.js", "")
	if err := os.MkdirAll(filepath.Join(term.dir, "bin"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(term.dir, "bin", "node"), nil, 0o755); err != nil {
		t.Fatal(err)
	}
	term.expect(t, "validate meshnode.yaml", exitDone, "meshnode.yaml is valid: 1 app: shop\n", "")

	term.expect(t, "import gone.conf", exitFailed, "", "meshnode: there is no file "+filepath.Join(term.dir, "gone.conf")+"\n")
	for line, message := range map[string]string{
		"import": "which file? name an nginx.conf, a folder such as /etc/nginx, or a Caddyfile", "import shop.conf x": "\"x\" is one argument too many",
	} {
		term.expect(t, line, exitFailed, "", "meshnode: "+message+"\nsee: meshnode help import\n")
	}
}
