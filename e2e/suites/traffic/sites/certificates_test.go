package sites

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/node/portable/api"
)

// A certificate imported on one server reaches all servers, including one that joins later, and survives a key rotation and a restart. Its
// private key appears in no file, log or snapshot.
func TestCertificatesAreShared(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	dir := t.TempDir()
	lab.SelfSigned(t, dir, "shop.example.com")
	key, err := os.ReadFile(filepath.Join(dir, "key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	secret := strings.Split(string(key), "\n")[2] // a line from the middle of the key
	if r := nodes[0].Run("cert", "import", filepath.Join(dir, "key.pem")); r.Code == 0 || !strings.Contains(r.Err, "there is no certificate in") {
		t.Errorf("exit %d: %s%s", r.Code, r.Out, r.Err)
	}
	nodes[1].Must("cert", "import", filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
	newcomer := l.AddHost().Start("-join", l.Host(1).IP+":7946")
	newcomer.Voters(30*time.Second, 3, 3)
	nodes = append(nodes, newcomer)
	for _, n := range nodes {
		awaitCertificate(t, n, "shop.example.com")
	}
	nodes[0].Must("key", "rotate")
	l.Key = "" // nodes must use the rotated key that they stored
	nodes[2].Kill()
	nodes[2].Restart()
	nodes[0].Voters(30*time.Second, 3, 3)
	awaitCertificate(t, nodes[2], "shop.example.com")
	nodes[0].Must("snapshot", "save", "-plain", filepath.Join(dir, "kept.snapshot"))
	for _, n := range nodes {
		checkNoFileContains(t, n.Dir, secret)
		if strings.Contains(n.Output(), secret) {
			t.Errorf("the private key is in the output of %s", n.Name)
		}
	}
	if raw, err := os.ReadFile(filepath.Join(dir, "kept.snapshot")); err != nil || strings.Contains(string(raw), secret) {
		t.Errorf("the private key is in a snapshot, or %v", err)
	}
	nodes[1].Must("cert", "delete", "shop.example.com")
	lab.Eventually(t, 5*time.Second, func() error {
		if r := nodes[2].Run("cert", "list"); !strings.Contains(r.Out, "there is no certificate") {
			return fmt.Errorf("%s%s", r.Out, r.Err)
		}
		return nil
	})
}

// awaitCertificate waits until a server has the certificate of host and can decrypt it.
func awaitCertificate(t *testing.T, n *lab.Node, host string) {
	t.Helper()
	lab.Eventually(t, 5*time.Second, func() error {
		r := n.Run("cert", "list", "-json")
		var list []api.Certificate
		if err := json.Unmarshal([]byte(r.Out), &list); err != nil {
			return fmt.Errorf("%w: %s", err, r.Err)
		}
		if len(list) != 1 || list[0].Name != host || list[0].Error != "" {
			return fmt.Errorf("%s has %+v", n.Name, list)
		}
		return nil
	})
}

func checkNoFileContains(t *testing.T, dir, text string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		raw, err := os.ReadFile(path)
		if strings.Contains(string(raw), text) {
			t.Errorf("the private key is in %s", path)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
