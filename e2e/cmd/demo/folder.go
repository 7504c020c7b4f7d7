package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// fillFolder writes what the pasted commands need into the demo's folder: the shop, a broken copy of it, and two scripts.
func fillFolder(ctx context.Context, c *cluster, root string) error {
	if err := os.CopyFS(c.path("shop"), os.DirFS(filepath.Join(root, "e2e", "cmd", "demo", "shop", "project"))); err != nil {
		return err
	}
	if err := replaceInFile(c.path("shop/meshnode.yaml"), "127.0.0.1", c.first.String()); err != nil {
		return err
	}
	if err := build(ctx, root, "./e2e/cmd/demo/shop", c.path("shop/shop")); err != nil {
		return err
	}
	if err := os.CopyFS(c.path("broken-shop"), os.DirFS(c.path("shop"))); err != nil {
		return err
	}
	if err := replaceInFile(c.path("broken-shop/products.json"), "},", "}"); err != nil {
		return err
	}
	return writeScripts(c)
}

func writeScripts(c *cluster) error {
	// The user may have a real cluster, which a pasted command must never reach. Its cache must go away with the demo.
	client := fmt.Sprintf(`unset MESHNODE_ADDR MESHNODE_CERT MESHNODE_DATA_DIR MESHNODE_CONFIG
export MESHNODE_CONTEXT=demo XDG_CONFIG_HOME=%s XDG_CACHE_HOME=%s
exec %s "$@"`, quote(c.path("config")), quote(c.path("cache")), quote(c.bin))
	if err := writeScript(c.path("meshnode"), client); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return writeScript(c.path("demo"), fmt.Sprintf(`exec %s -control %s -- "$@"`, quote(self), quote(c.path(controlSocket))))
}

func writeScript(path, code string) error {
	return os.WriteFile(path, []byte("#!/bin/sh\n"+code+"\n"), 0o700)
}

// replaceInFile replaces the first occurrence of old.
func replaceInFile(path, old, replacement string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(strings.Replace(string(text), old, replacement, 1)), 0o600)
}

// quote makes a path one word for sh, bash, zsh and fish.
func quote(path string) string {
	if !strings.ContainsAny(path, " \t\n!\"#$&'()*;<>?[\\]^`{|}~") {
		return path
	}
	return "'" + strings.NewReplacer(`'`, `'\''`, `\`, `'\\'`).Replace(path) + "'"
}
