package delivery

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Paths in Python virtual environments are rewritten from the developer's folder to the release's; other files are unchanged.
func TestVirtualEnvironments(t *testing.T) {
	dir, target := t.TempDir(), "/srv/releases/shop/1"
	deep := "/srv/" + strings.Repeat("long/", 30) + "1"
	const rest = "# -*- coding: utf-8 -*-\nimport sys\n"
	files := map[string][2]string{
		"venv/bin/gunicorn": {"#!/home/dev/shop/venv/bin/python3.11\n" + rest, "#!" + target + "/venv/bin/python3.11\n" + rest},
		"venv/bin/flags":    {"#!/home/dev/shop/venv/bin/python3 -E\n" + rest, "#!" + target + "/venv/bin/python3 -E\n" + rest},
		"venv/bin/long": {"#!/bin/sh\n'''exec' \"/home/a b/shop/venv/bin/python3\" \"$0\" \"$@\"\n' '''\n" + rest,
			"#!/bin/sh\n'''exec' \"" + target + "/venv/bin/python3\" \"$0\" \"$@\"\n' '''\n" + rest},
		"venv/bin/other":    {"#!/usr/bin/python3\n" + rest, "#!/usr/bin/python3\n" + rest},
		"venv/bin/shell":    {"#!/bin/sh\necho\n", "#!/bin/sh\necho\n"},
		"venv/bin/activate": {"VIRTUAL_ENV=\"/home/dev/shop/venv\"\n", "VIRTUAL_ENV=\"/home/dev/shop/venv\"\n"},
		"venv/lib/python3.11/site-packages/__editable__.shop-1.pth": {"/home/dev/shop/src\n", target + "/src\n"},
		"bin/tool": {"#!/home/dev/shop/venv/bin/python3\n", "#!/home/dev/shop/venv/bin/python3\n"},
	}
	for name, text := range files {
		write(t, filepath.Join(dir, name), text[0])
	}
	for _, name := range []string{"python3", "python3.11"} {
		if err := os.Symlink("/usr/bin/python3", filepath.Join(dir, "venv/bin", name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := relocateVenvs(dir, target); err != nil {
		t.Fatal(err)
	}
	for name, text := range files {
		expectText(t, text[1], filepath.Join(dir, name))
	}
	if err := relocateVenvs(dir, deep); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "venv/bin/again"), "#!/home/dev/shop/venv/bin/python3\n"+rest)
	if err := relocateVenvs(dir, deep); err != nil {
		t.Fatal(err)
	}
	expectText(t, "#!/bin/sh\n'''exec' \""+deep+"/venv/bin/python3\" \"$0\" \"$@\"\n' '''\n"+rest, filepath.Join(dir, "venv/bin/again"))
}
