package random

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/e2e/lab"
)

// Operator actions that do not concern a single app.

// importCertificate imports the site's certificate, replacing any existing one.
func importCertificate(w *world, _ string, via *lab.Node) error {
	return w.runCLI(via, "cert", "import", filepath.Join(w.dir, certFile), filepath.Join(w.dir, certKeyFile))
}

func saveSnapshot(w *world, _ string, via *lab.Node) error {
	path := filepath.Join(w.dir, "kept.snapshot")
	err := w.runCLI(via, "snapshot", "save", path)
	lacksLostServer := slices.ContainsFunc(w.want.serversIn(down), func(name string) bool {
		return exitCode(err) == 1 && strings.Contains(err.Error(), "the snapshot lacks the shared paths of "+name)
	})
	if err != nil && !lacksLostServer {
		return err
	}
	return errors.Join(w.runCLI(via, "snapshot", "inspect", path), os.Remove(path))
}

// grantAndRevoke checks that a new operator certificate gives remote access until it is revoked.
func grantAndRevoke(w *world, _ string, via *lab.Node) error {
	path := filepath.Join(w.dir, "alice.pem")
	if err := w.runCLI(via, "operator", "create", "-role", "viewer", "-out", path, "alice"); err != nil {
		return err
	}
	remoteStatus := func() ([]byte, error) {
		return via.Command(lab.Binary(w.t), "status", "-addr", via.IP+":7946", "-cert", path).CombinedOutput()
	}
	if out, err := remoteStatus(); err != nil {
		return fmt.Errorf("an operator with a certificate: %w: %s", err, out)
	}
	if err := w.runCLI(via, "operator", "revoke", "alice"); err != nil {
		return err
	}
	for begun := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		if _, err := remoteStatus(); err != nil {
			return os.Remove(path)
		}
		if time.Since(begun) > rejoinTimeout {
			return errors.New("an operator whose certificate was taken back is let in")
		}
	}
}
