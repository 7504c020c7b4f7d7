package nodeipc

import (
	"bytes"
	"embed"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"meshnode/store/wholefile"
)

//go:embed preload.cjs preload/*.cjs
var preload embed.FS

// WritePreload puts the preload script into dir, where workers load it from, and returns its path.
func WritePreload(dir string) (string, error) {
	text, err := bundle()
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	file := filepath.Join(dir, "preload.cjs")
	former, missing := os.ReadFile(file)
	if err == nil && !bytes.Equal(former, text) {
		err = wholefile.Write(file, text, 0o644)
	}
	if err != nil && (missing != nil || len(former) == 0) { // on a full disk the former version's will do, as it does for running workers
		return "", fmt.Errorf("write the preload script: %w", err)
	}
	return file, nil
}

// bundle makes one file of the script and its parts: Node's permission model lets a process read what it is told to load, and nothing beside it.
func bundle() ([]byte, error) {
	parts, err := fs.Glob(preload, "preload/*.cjs")
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	b.WriteString("'use strict';\nconst system = require;\nconst parts = {\n")
	for _, name := range append(parts, "preload.cjs") {
		text, err := preload.ReadFile(name)
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(&b, "%q(module, require) {\n%s},\n", path.Base(name), text)
	}
	b.WriteString(`};
const loaded = {};
function load(name) {
  const part = name.startsWith('./') && name.slice(name.lastIndexOf('/') + 1);
  if (!part) return system(name);
  if (!loaded[part]) parts[part](loaded[part] = { exports: {} }, load);
  return loaded[part].exports;
}
load('./preload.cjs');
`)
	return b.Bytes(), nil
}

// Sweep removes the rendezvous that a killed predecessor left in dir. Call it before the first NewFamily there.
func Sweep(dir string) {
	left, _ := filepath.Glob(filepath.Join(dir, rendezvousPrefix+"*"))
	for _, path := range left {
		_ = os.Remove(path)
	}
}

// NodeOptions adds the preload script to the value of NODE_OPTIONS that the worker would have had.
func NodeOptions(value, path string) string {
	quoted := `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(path) + `"`
	return strings.TrimSpace(value + " --require " + quoted)
}
