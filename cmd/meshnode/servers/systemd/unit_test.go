package systemd

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write deploy/meshnode.service")

// The unit that is delivered is the one that startup writes.
func TestDeliveredUnit(t *testing.T) {
	path := filepath.Join("..", "..", "..", "..", "deploy", "meshnode.service")
	u := Unit{Program: "/usr/local/bin/meshnode", User: "meshnode", DataDir: DataDir}
	if *update {
		if err := os.WriteFile(path, []byte(u.Text()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(raw), u.Text()); d != "" {
		t.Errorf("deploy/meshnode.service (-file +written):\n%s", d)
	}
}

func TestUnitText(t *testing.T) {
	u := Unit{Program: "/opt/my node/meshnode", User: "root", DataDir: "/data",
		Path: "/a:/b c", Args: []string{"-join", "a:7946", "-tag", "x=50%$A", ""}}
	text := u.Text()
	for _, want := range []string{
		"Type=notify\n", "NotifyAccess=main\n", "WatchdogSec=30\n", "Restart=always\n", "RestartSec=100ms\n", "KillMode=mixed\n", "Delegate=yes\n", "LimitNOFILE=1048576\n",
		`ExecStart="/opt/my node/meshnode" -join a:7946 -tag x=50%%$$A ""` + "\n", `ExecReload="/opt/my node/meshnode" upgrade "/opt/my node/meshnode"` + "\n",
		"Environment=MESHNODE_DATA_DIR=/data\n", `Environment="PATH=/a:/b c"` + "\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}
	for _, not := range []string{"User=", "AmbientCapabilities", "StateDirectory"} {
		if strings.Contains(text, not) {
			t.Errorf("%q is in\n%s", not, text)
		}
	}
}

// What a unit says is read as it was meant, and its file of variables wins.
func TestUnitRead(t *testing.T) {
	dir := t.TempDir()
	args := []string{"-join", "a:7946", "-tag", `x=50%$A "b" \c`, "-zone", "z"}
	text := Unit{Program: "/opt/my node/meshnode", User: "root", DataDir: "/my data", Args: args}.Text()
	variables := filepath.Join(dir, "env")
	text = strings.ReplaceAll(text, "/etc/meshnode/meshnode.env", variables)
	for path, text := range map[string]string{filepath.Join(dir, UnitName): text,
		variables: "# key\nMESHNODE_NODE=\"n1\"\nMESHNODE_ZONE=y\n"} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	flags, environ, _ := Files{UnitDir: dir}.ReadConfig()
	if flags == nil {
		t.Fatal("the unit is not read")
	}
	s, err := flags.Resolve(environ)
	if err != nil {
		t.Fatal(err)
	}
	if s.Node != "n1" ||
		s.Zone != "z" ||
		s.DataDir != "/my data" ||
		!slices.Equal(s.Join, []string{"a:7946"}) ||
		s.Tags["x"] != `50%$A "b" \c` {
		t.Errorf("read %+v", s)
	}
	if flags, _, _ := (Files{UnitDir: t.TempDir()}).ReadConfig(); flags != nil {
		t.Error("there is no unit, and it was read")
	}
}
