package random

import (
	"errors"
	"os"
	"path/filepath"

	"meshnode/e2e/lab"
)

// deployAndDeletePreview checks that a preview comes and goes. The clients of all other apps must not notice.
func deployAndDeletePreview(w *world, target string, via *lab.Node) error {
	const name = "pr-1"
	dir := filepath.Join(w.dir, "pull-request")
	err := os.MkdirAll(dir, 0o755)
	if err != nil {
		return err
	}
	app := map[string]any{"name": target, "script": "./idle.js", "hosts": []string{target + ".test"}, "tls": "off"}
	err = errors.Join(writeApps(filepath.Join(dir, "ecosystem.config.json"), app),
		os.WriteFile(filepath.Join(dir, "idle.js"), []byte("require('http').createServer((q, s) => s.end()).listen(3001)"), 0o644))
	if err != nil {
		return err
	}
	err = w.runCLI(via, "deploy", "-project", target, "-preview", name, "-settle", "0", dir)
	if err != nil {
		return err
	}
	return w.runCLI(via, "preview", "delete", "-project", target, name)
}
