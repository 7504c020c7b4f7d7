package bundle

import (
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
)

func TestModulesOfOtherPlatforms(t *testing.T) {
	dir, pad := t.TempDir(), strings.Repeat("\x00", 20)
	for name, systems := range map[string]string{"@s/only": `"darwin"`, "both": `"darwin","linux"`, "not": `"!aix"`, "x-win32": `"win32"`} {
		write(t, dir, "node_modules/"+name+"/package.json", `{"os":[`+systems+`]}`, 0o644)
		write(t, dir, "node_modules/"+name+"/a.node", "MZ"+pad, 0o644)
		write(t, dir, "node_modules/"+name+"/b.node", "MZ"+pad, 0o644)
	}
	write(t, dir, "node_modules/@esbuild/darwin-arm64/bin/esbuild", "\xca\xfe\xba\xbe"+pad, 0o755)
	write(t, dir, "node_modules/data-darwin/blob", "\xca\xfe\xba\xbe"+pad, 0o644)
	write(t, dir, "node_modules/tool/program", "MZ"+pad, 0o755)
	write(t, dir, "node_modules/fetched/package.json", `{"scripts": {"install": "node download.js"}}`, 0o644)
	write(t, dir, "node_modules/fetched/program", "\xca\xfe\xba\xbe"+pad, 0o755)
	write(t, dir, "server", "\xca\xfe\xba\xbe"+pad, 0o755)
	got, err := FindNative(dir, "v20.0.0")
	const want = "[{@esbuild [darwin]  false} {both [windows]  false} {fetched [darwin]  false} {not [windows]  false} " +
		"{x [windows]  false} {server [darwin]  true}]"
	if err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v, %v, want %s", got, err, want)
	}
	if got := (Root{Native: make([]NativePackage, 6)}).IncompatibleModules("linux/amd64", ""); len(got) != 6 || got[5] != "and 1 more" {
		t.Errorf("got %q, want five modules and the number of the others", got)
	}
}

func TestListOfAFolder(t *testing.T) {
	dir := t.TempDir()
	for name := range strings.FieldsSeq(".env .envrc a/.env.local node_modules/m/.env data/identity.json data/raft/x b/identity.json " +
		ProjectNodePath + " a/" + ProjectNodePath + " node_modules/m/" + ProjectNodePath + " node_modules/.cache/x .next/cache/x") {
		write(t, dir, name, "x", 0o644)
	}
	write(t, dir, "node_modules/m/"+IgnoreFile, "*", 0o644)
	f, err := listFiles(dir, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(f.bytes, f.nodePaths()), "8 [a/"+ProjectNodePath+" "+ProjectNodePath+
		"]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	for range maxWarnings {
		f.addWarning("x")
	}
	if n := f.allWarnings(); len(n) != maxWarnings+1 || !strings.HasPrefix(n[0], "data is not uploaded") ||
		n[maxWarnings] != "and 1 more of the kind" {
		t.Errorf("got the notes %q", n)
	}
}

func TestRootAndIndexAtTheirLimits(t *testing.T) {
	for c, want := range map[[3]int64]bool{
		{1, MaxFiles, MaxBytes}: true, {1, 0, 0}: true, {2, 0, 0}: false, {1, MaxFiles + 1, 0}: false, {1, 0, MaxBytes + 1}: false,
		{1, -1, 0}: false, {1, 0, -1}: false,
	} {
		text := fmt.Appendf(nil, `{"version":%d,"files":%d,"bytes":%d,"index":[null]}`, c[0], c[1], c[2])
		if _, err := parseRoot(text); (err == nil) != want {
			t.Errorf("%s: got %v", text, err)
		}
	}
	for size, want := range map[int]bool{0: false, MaxChunk: true, MaxChunk + 1: false} {
		x := Index{Files: []File{{Path: "d", Mode: fs.ModeDir}, {Path: "d/f", Size: int64(size)}}, Data: []ChunkRef{{Size: size}}}
		if err := x.validateEntries(Root{Files: 1, Bytes: int64(size)}); (err == nil) != want {
			t.Errorf("a chunk of %d bytes: got %v", size, err)
		}
	}
}

func TestLinkToASiblingFolderLeadsOut(t *testing.T) {
	dir := t.TempDir() + "/app"
	write(t, dir, "a", "x", 0o644)
	must(t, os.Symlink(dir+"2/a", dir+"/link"), os.Symlink(".", dir+"/self"))
	f, err := listFiles(dir, nil, nil)
	must(t, err)
	if f.files[1].Link != dir+"2/a" || len(f.warnings) != 1 {
		t.Errorf("got %v and the notes %q, want the link unchanged and one note", f.files, f.warnings)
	}
}

func TestNestedIgnoreFileTakesASecretAlong(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "conf/key", "x", 0o644)
	write(t, dir, "key", "x", 0o644)
	write(t, dir, "conf/"+IgnoreFile, "!key\n", 0o644)
	f, err := listFiles(dir, nil, nil)
	must(t, err)
	if f.dropSecrets([]string{dir + "/key", dir + "/conf/key"}); len(f.files) != 2 || f.files[1].Path != "conf/key" {
		t.Errorf("got %v, want conf and conf/key", f.files)
	}
}
