package tasks

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"meshnode/store/spec"
)

func writeFiles(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestChooseManager(t *testing.T) {
	const berry = "# generated\n__metadata:\n  version: 8\n"
	for want, files := range map[string]map[string]string{
		"npm npm@11":  {"package-lock.json": "{}", "yarn.lock": "#", manifestName: `{"packageManager": "npm@10.1.0"}`},
		"pnpm pnpm@8": {"pnpm-lock.yaml": "lockfileVersion: '6.0'"},
		"pnpm pnpm@9.1.0": {"pnpm-lock.yaml": "lockfileVersion: '9.0'",
			manifestName: `{"packageManager": "pnpm@9.1.0+sha512.0f"}`},
		"bun bun@1":                    {"bun.lock": "{}"},
		"pnpm pnpm@10.1.0":             {manifestName: `{"packageManager": "pnpm@10.1.0"}`},
		"yarn yarn@1":                  {"yarn.lock": "# yarn lockfile v1"},
		"yarn @yarnpkg/cli-dist@4.5.0": {"yarn.lock": berry, manifestName: "\ufeff" + `{"packageManager": "yarn@4.5.0"}`},
	} {
		if m := chooseManager(writeFiles(t, t.TempDir(), files)); m.name+" "+m.pkg != want {
			t.Errorf("got %+v, want %s", m, want)
		}
	}
}

func TestWhatCausesAnInstall(t *testing.T) {
	for file, installs := range map[string]bool{"server.js": false, "node_modules/a/package.json": false, "package-lock.json": true,
		"packages/ui/package.json": true, "prisma/schema.prisma": true, "patches/a+1.0.0.patch": true, ".npmrc": true} {
		dir := writeFiles(t, t.TempDir(), map[string]string{manifestName: "{}", "package-lock.json": "{}"})
		before, _, _ := hashInstallInputs(dir, pkgManager{})
		after, reusable, err := hashInstallInputs(writeFiles(t, dir, map[string]string{file: "{ }"}), pkgManager{})
		if err != nil || !reusable || before != after != installs {
			t.Errorf("%s: %s, then %s; reusable %t, %v", file, before, after, reusable, err)
		}
	}
}

func TestOldWorkspacesAreRemoved(t *testing.T) {
	dir := writeFiles(t, t.TempDir(), map[string]string{"builds/shop/project/a": "", "builds/deleted/project/.env": ""})
	state := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"shop": {Care: spec.Care{Bundle: spec.Bundle{Project: "shop"}}}})}
	for _, step := range []struct{ days, left int }{{0, 2}, {2, 1}, {31, 0}} {
		err := removeOldWorkspaces(dir, state, time.Now().AddDate(0, 0, step.days))
		if left, _ := os.ReadDir(filepath.Join(dir, buildsFolder)); err != nil || len(left) != step.left {
			t.Errorf("after %d days: %v, %v", step.days, left, err)
		}
	}
}
