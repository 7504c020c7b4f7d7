package deploys

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/intruder"
	"meshnode/e2e/support/project"
)

func TestProjectCannotReachOthers(t *testing.T) {
	lab.NeedNode(t)
	lab.Beside(t)
	for _, setting := range []string{"on", "off"} {
		t.Run(setting, func(t *testing.T) {
			l, folder := lab.New(t, 1), t.TempDir()
			l.NeedIsolation()
			n := l.Host(1).Prepare()
			n.Env = []string{"HOME=" + t.TempDir(), "TMPDIR=" + t.TempDir(), "npm_config_offline=true"}
			n.Restart()
			n.Voters(30*time.Second, 1, 1)
			project.ExpectText(t, n.Must("set"), "isolation=on")
			n.Must("set", "isolation="+setting)
			if err := os.CopyFS(folder, os.DirFS(lab.Path(t, "e2e/support/intruder/testdata"))); err != nil {
				t.Fatal(err)
			}
			intruder.Server{T: t, Program: lab.Binary(t), DataDir: n.Dir, Folder: folder, Shell: func(script string) (string, error) {
				out, err := n.Command("bash", "-c", script).CombinedOutput()
				return string(out), err
			}}.TryAll(setting == "on")
			if r := n.Run("doctor"); strings.Contains(r.Out, "apps can read the cluster key") != (setting == "off") {
				t.Errorf("doctor says:\n%s", r.Out)
			}
		})
	}
}

const isolatedApps = `apps:
  - { name: shop, script: server.js, instances: 1, shared_paths: [uploads, photos] }
  - { name: scale, script: "sleep 1000", instances: 1, manages_cluster: true }
`

func deployIsolatedShop(t *testing.T, n *lab.Node) (folder string) {
	t.Helper()
	folder = fixture.WriteFiles(t, map[string]string{"meshnode.yaml": "project: shop\n" + isolatedApps,
		"server.js": "setInterval(() => {}, 1000)"})
	if r := n.RunLong(folder, "deploy", "-settle", "0"); r.Code != 0 {
		t.Fatal(r.Err)
	}
	return folder
}

func awaitInApp(t *testing.T, n *lab.Node, app, script, want string) {
	t.Helper()
	lab.Eventually(t, time.Minute, func() error {
		if r := n.Run("exec", app, "--", "sh", "-ec", script); r.Code != 0 || strings.TrimSpace(r.Out) != want {
			return fmt.Errorf("%s in %s: %+v, want %q", script, app, r, want)
		}
		return nil
	})
}

func TestIsolatedUsersAndManagers(t *testing.T) {
	lab.NeedNode(t)
	lab.Beside(t)
	l := lab.New(t, 1)
	l.NeedIsolation()
	n := l.Cluster()[0]
	if r := n.RunLong(deployIsolatedShop(t, n), "deploy", "-settle", "0", "-stage", "test"); r.Code != 0 {
		t.Fatal(r.Err)
	}
	n.Must("start", "-n", "clock", "-i", "1", "-cwd", "/", "sleep 1000")
	n.Must("set", "isolation=off") // running apps keep their users, even across an upgrade
	n.Must("upgrade", lab.Binary(t))
	for app, user := range map[string]string{"shop": "mn-shop", "shop-test": "mn-shop-test", "clock": "mna-clock", "scale": "root"} {
		awaitInApp(t, n, app, "node -p 'os.userInfo().username'", user)
	}
	awaitInApp(t, n, "scale", lab.Binary(t)+" set | grep isolation", "isolation=off")
	awaitInApp(t, n, "shop", "for f in ../*-manager/server.js; do test -e $f && test ! -w $f && echo closed; done", "closed")
	awaitInApp(t, n, "shop", `test $(bash -c 'ulimit -Hu') -le $(($(cat /proc/sys/kernel/threads-max) / 4)) && echo limited`, "limited")
}

func TestFilesFollowTheirProjectIntoIsolation(t *testing.T) {
	lab.NeedNode(t)
	lab.Beside(t)
	l, volume, snapshot := lab.New(t, 2), t.TempDir(), filepath.Join(t.TempDir(), "snapshot")
	l.NeedIsolation()
	n := l.Host(1).Start()
	n.Voters(30*time.Second, 1, 1)
	n.Must("set", "isolation=off")
	fixture.RunShell(t, n.Dir, "mkdir -p shared/shop; ln -s "+volume+" shared/shop/photos")
	deployIsolatedShop(t, n)
	awaitInApp(t, n, "shop", "umask 077; mkdir -p uploads/a photos/a; echo old | tee uploads/a/1 photos/a/1", "old")
	n.Must("snapshot", "save", "-shared", snapshot)
	n.Must("start", "-n", "clock", "-i", "1", "-cwd", "/", "sleep 1000")
	project.ExpectText(t, n.Run("set", "isolation=on"), "-replace -user root")
	n.Must("start", "-n", "clock", "-replace", "-user", "root", "sleep 1000")
	n.Must("set", "isolation=on")
	if r := n.Run("doctor"); r.Code != 2 || !strings.Contains(r.Out, "meshnode isolate") {
		t.Errorf("doctor, before the restart: %+v", r)
	}
	if err := n.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	n.Restart()
	const useFiles = "touch own uploads/a/2 photos/a/2; : >>uploads/a/1; : >>photos/a/1; echo $(id -un; cat uploads/a/1 photos/a/1)"
	awaitInApp(t, n, "shop", useFiles, "mn-shop old old")
	if info, err := os.Stat(volume); err != nil || info.Mode()&0o007 != 0 {
		t.Errorf("the volume is open to other projects: %v, %v", info, err)
	}

	fresh := l.Host(2).Start()
	fresh.Voters(30*time.Second, 1, 1)
	fresh.Must("snapshot", "restore", "-yes", snapshot)
	awaitInApp(t, fresh, "shop", useFiles, "mn-shop old old")
	project.ExpectText(t, fresh.Must("set"), "isolation=on")
}

func TestClusterKeyStaysOutOfReleases(t *testing.T) {
	lab.NeedNode(t)
	lab.Beside(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	folder := fixture.WriteFiles(t, map[string]string{"scale.js": "setInterval(() => {}, 1000)", "example.yaml": "key: mk1-...",
		"cloud-init.yaml": "content: |\r\n  MESHNODE_KEY=" + l.Key + "\r\n", "join.sh": n.Must("token", "create").Out,
		"terraform.tfstate": strings.Repeat(" ", 200<<10) + l.Key, ".npmrc": "//npm.example.com/:_authToken=abc\n"})
	n.RunLong(folder, "operator", "create", "ci")
	project.ExpectText(t, n.RunLong(folder, "deploy", "-settle", "0", "-n", "scale", "-total", "1", "scale.js"),
		"cloud-init.yaml is not uploaded", "ci.pem is not uploaded", ".npmrc has a registry's token")
	awaitInApp(t, n, "scale", "echo *", "example.yaml scale.js")
}
