package deploys

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

const localDataApp = `const fs = require('fs');
fs.copyFileSync('seed.db', 'shop.db');
fs.writeFileSync('uploads/photo', '');
require('http').createServer().listen(3000);`

func TestLocalDataIsReported(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	n, dir := lab.New(t, 2).Cluster()[0], t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "uploads"), 0o700),
		os.WriteFile(filepath.Join(dir, "server.js"), []byte(localDataApp), 0o600),
		os.WriteFile(filepath.Join(dir, "seed.db"), []byte("SQLite format 3\x00"), 0o600)); err != nil {
		t.Fatal(err)
	}
	deploy := func(flags string) {
		if r := n.RunIn(dir, lab.PortableClient(t), strings.Fields("deploy -settle 0s -n shop server.js "+flags)...); r.Code != 0 {
			t.Fatal(r.Err)
		}
	}
	deploy("-i 1 -shared uploads -on-node h1")
	if out := n.Must("describe", "shop").Out; strings.Contains(out, "its own files") {
		t.Errorf("an app on one server is reported:\n%s", out)
	}
	deploy("-on-node h1,h2 -split-data")
	const want = "shop runs on 2 servers, but each server sees only its own files: shop.db, uploads (on h1, h2)"
	suite.AwaitOutput(t, n, want, "describe", "shop")
	suite.AwaitOutput(t, n, want, "doctor")
}
