package bundle

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// packDir packs dir into a chunk store and also returns the number of bytes added to the store.
func packDir(t *testing.T, d *ChunkStore, dir string) (Result, int) {
	t.Helper()
	var mu sync.Mutex
	fresh := 0
	r, err := Pack(t.Context(), Source{Dir: dir, Store: func(_ context.Context, chunks []Chunk) error {
		for _, c := range chunks {
			if d.Has(c.Name) {
				continue
			}
			p := d.codec.Pack(c)
			mu.Lock()
			fresh += len(p.Data)
			mu.Unlock()
			if err := d.Put(p); err != nil {
				return err
			}
		}
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	return r, fresh
}

func openStore(t *testing.T, dir string) *ChunkStore {
	t.Helper()
	codec, err := NewCodec(2)
	if err != nil {
		t.Fatal(err)
	}
	d, err := OpenChunkStore(dir, codec)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func write(t *testing.T, dir, name, text string, mode fs.FileMode) {
	t.Helper()
	full := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(full, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(full, mode); err != nil { // overrides the umask
		t.Fatal(err)
	}
}

// describeDir maps each path in dir to a comparable description: a link's target, a folder's mode, or a file's mode, modification time and
// hash.
func describeDir(t *testing.T, dir string) map[string]string {
	t.Helper()
	out := make(map[string]string)
	err := filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		rel, _ := filepath.Rel(dir, name)
		if err != nil || rel == "." {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		switch info.Mode().Type() {
		case fs.ModeSymlink:
			to, err := os.Readlink(name)
			out[rel] = "-> " + to
			return err
		case fs.ModeDir:
			out[rel] = info.Mode().String()
		default:
			text, err := os.ReadFile(name)
			out[rel] = fmt.Sprint(info.Mode(), info.ModTime().UnixMilli(), NameOf(text))
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// sampleProject creates a typical project folder, with edge cases such as links, an empty file and non-ASCII names.
func sampleProject(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	write(t, dir, "server.js", "require('./lib')\n", 0o644)
	write(t, dir, "empty", "", 0o600)
	write(t, dir, "bin/run", "#!/bin/sh\n", 0o755)
	write(t, dir, "с пробелом/ü", "x", 0o640)
	r := rand.New(rand.NewPCG(1, 2))
	for i := range 200 {
		text := make([]byte, r.IntN(10_000))
		for k := range text {
			text[k] = "abcdefgh\n "[r.IntN(10)]
		}
		write(t, dir, fmt.Sprintf("node_modules/m%d/i%d.js", i/10, i), string(text), 0o644)
	}
	large := make([]byte, 2<<20)
	for i := range large {
		large[i] = byte(r.Uint32())
	}
	write(t, dir, "data.bin", string(large), 0o644)
	for name, to := range map[string]string{"node_modules/.bin/run": "../../bin/run", "absolute": filepath.Join(dir, "bin"), "outside": "/etc/hosts"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(to, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "logs"), 0o2775); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Packing and unpacking reproduces a folder, except for ignored and special files.
func TestThereAndBack(t *testing.T) {
	dir := sampleProject(t)
	want := describeDir(t, dir)
	want["absolute"] = "-> bin"
	write(t, dir, ".git/HEAD", "x", 0o644)
	write(t, dir, "secret/key", "x", 0o644)
	write(t, dir, IgnoreFile, "\uFEFF# not for servers\r\n/secret/\r\n", 0o644)
	if err := syscall.Mkfifo(filepath.Join(dir, "pipe"), 0o644); err != nil {
		t.Fatal(err)
	}
	d := openStore(t, t.TempDir())
	r, _ := packDir(t, d, dir)
	if notes := strings.Join(r.Notes, "; "); len(r.Notes) != 2 || !strings.Contains(notes, "outside leads to /etc/hosts") ||
		!strings.Contains(notes, "pipe is not uploaded") {
		t.Errorf("notes: %q", r.Notes)
	}
	to := filepath.Join(t.TempDir(), "release")
	var done int64
	var mu sync.Mutex
	err := d.Unpack(t.Context(), r.Name,
		Target{Dir: to, Owner: -1, Concurrency: 2, Progress: func(now, _ int64) { mu.Lock(); done = max(done, now); mu.Unlock() }})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, describeDir(t, to)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if done != r.Bytes {
		t.Errorf("progress ended at %d of %d bytes", done, r.Bytes)
	}
	if again, _ := packDir(t, d, dir); again.Name != r.Name {
		t.Error("the same folder has another name the second time")
	}
}

// App files that contain secrets are left out with a note, whatever their names, unless the ignore file includes them explicitly.
func TestSecretsStayBehind(t *testing.T) {
	const secret = `{"apps":[{"name":"a","script":"a.js","secret_env":{"TOKEN":"hunter2"}}]}`
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a.js": "x", ".env": "A=b", "package.json": `{"name":"a"}`, "ecosystem.config.json": secret, "deploy/prod.json": secret, "deploy/shop.yml": "apps:\n- script: a.js\n  secret_env:\n    TOKEN: hunter2\n",
		"wanted.json": secret, "plain.config.js": "module.exports = { apps: [{ script: 'a.js' }] }", IgnoreFile: "!/wanted.json\n",
		"data/identity.json": "{}", "data/raft/raft.db": "x", "data/cluster.key": "key", "data/logs/a/out.log": "x", // a node's data folder
	} {
		write(t, dir, name, text, 0o644)
	}
	d := openStore(t, t.TempDir())
	r, _ := packDir(t, d, dir)
	to := filepath.Join(t.TempDir(), "release")
	if err := d.Unpack(t.Context(), r.Name, Target{Dir: to, Owner: -1, Concurrency: 1}); err != nil {
		t.Fatal(err)
	}
	got := slices.Sorted(maps.Keys(describeDir(t, to)))
	if want := []string{".env", "a.js", "deploy", "package.json", "plain.config.js", "wanted.json"}; !slices.Equal(got, want) || len(r.Notes) != 4 {
		t.Errorf("%q travel, notes %q", got, r.Notes)
	}
}

// A second bundle of the same project adds only the chunks that changed.
func TestLittleTravels(t *testing.T) {
	dir, d := sampleProject(t), openStore(t, t.TempDir())
	_, all := packDir(t, d, dir)
	write(t, dir, "node_modules/m7/i70.js", "changed", 0o644)
	_, changed := packDir(t, d, dir)
	if changed*20 > all {
		t.Errorf("one file has changed, and %d of %d bytes are new", changed, all)
	}
	write(t, dir, "node_modules/m7/i70.js", "changed again", 0o644)
	now := time.Now().Add(time.Hour)
	for i := range 200 { // as after another checkout
		if err := os.Chtimes(filepath.Join(dir, fmt.Sprintf("node_modules/m%d/i%d.js", i/10, i)), now, now); err != nil {
			t.Fatal(err)
		}
	}
	if _, changed = packDir(t, d, dir); changed*20 > all {
		t.Errorf("all times have changed, and %d of %d bytes are new", changed, all)
	}
}

// A lost or corrupt chunk is reported as missing instead of being unpacked.
func TestDamagedDepot(t *testing.T) {
	dir, home := sampleProject(t), t.TempDir()
	d := openStore(t, home)
	r, _ := packDir(t, d, dir)
	_, x, err := d.Open(r.Name)
	if err != nil {
		t.Fatal(err)
	}
	to := filepath.Join(t.TempDir(), "release")
	for name, damage := range map[string]func(path string) error{
		"gone": os.Remove, "cut": func(p string) error { return os.Truncate(p, 5) }, "another": func(p string) error { return os.WriteFile(p, d.codec.Pack(Chunk{Data: []byte("x")}).Data, 0o600) },
	} {
		victim := x.Data[len(x.Data)/2].Name
		kept, err := d.GetPacked(victim)
		if err == nil {
			err = damage(d.chunkPath(victim))
		}
		if err != nil {
			t.Fatal(err)
		}
		var missing *MissingError
		if err := d.Unpack(t.Context(), r.Name, Target{Dir: to, Owner: -1, Concurrency: 2}); !errors.As(err, &missing) ||
			missing.Names[0] != victim {
			t.Errorf("%s: %v", name, err)
		}
		if left, _ := filepath.Glob(to + "*"); len(left) > 0 {
			t.Errorf("%s: half a release is left: %v", name, left)
		}
		if err := d.Put(kept); err != nil {
			t.Fatal(err)
		}
	}
	if err := d.Put(Packed{Name: r.Name, Data: d.codec.Pack(Chunk{Data: []byte("x")}).Data}); err == nil {
		t.Error("a chunk is taken under the name of another")
	}
	if err := d.Put(d.codec.Pack(Chunk{Name: NameOf(make([]byte, 64<<20)), Data: make([]byte, 64<<20)})); err == nil {
		t.Error("a chunk is taken that is larger than any")
	}
}

// An index is refused if its paths escape the target folder or its sizes do not match the data.
func TestHostileIndex(t *testing.T) {
	d := openStore(t, t.TempDir())
	keep := func(data []byte) Name {
		t.Helper()
		c := Chunk{Name: NameOf(data), Data: data}
		if err := d.Put(d.codec.Pack(c)); err != nil {
			t.Fatal(err)
		}
		return c.Name
	}
	chunk := ChunkRef{Name: keep([]byte("evil")), Size: 4}
	file := func(path string) File { return File{Path: path, Mode: 0o644, Size: 4} }
	for name, files := range map[string][]File{
		"above": {file("../evil")}, "absolute": {file("/tmp/evil")}, "no name": {file("")}, "itself": {file(".")}, "dots": {file("a/../../evil")},
		"below a link":   {{Path: "a", Mode: fs.ModeSymlink, Link: "/tmp"}, file("a/evil")},
		"below a file":   {{Path: "a", Mode: 0o644}, file("a/evil")},
		"no folder":      {file("a/evil")},
		"twice":          {{Path: "a", Mode: 0o644}, file("a")},
		"a device":       {file("a"), {Path: "b", Mode: fs.ModeDevice | 0o666}},
		"a pipe":         {file("a"), {Path: "b", Mode: fs.ModeNamedPipe | 0o666}},
		"less than said": {{Path: "a", Mode: 0o644, Size: 3}},
		"more than said": {{Path: "a", Mode: 0o644, Size: 5}},
		"negative":       {{Path: "a", Mode: 0o644, Size: -4}, {Path: "b", Mode: 0o644, Size: 8}},
	} {
		x, err := json.Marshal(Index{Files: files, Data: []ChunkRef{chunk}})
		if err != nil {
			t.Fatal(err)
		}
		r, err := json.Marshal(Root{Version: formatVersion, Index: []Name{keep(x)}, Files: 1, Bytes: 4})
		if err != nil {
			t.Fatal(err)
		}
		to := filepath.Join(t.TempDir(), "release")
		if err := d.Unpack(t.Context(), keep(r), Target{Dir: to, Owner: -1, Concurrency: 1}); err == nil {
			t.Errorf("%s: it is unpacked", name)
		}
	}
	short, err := json.Marshal(Index{Files: []File{{Path: "a", Mode: 0o644, Size: 8}}, Data: []ChunkRef{{Name: chunk.Name, Size: 8}}})
	if err != nil {
		t.Fatal(err)
	}
	r, err := json.Marshal(Root{Version: formatVersion, Index: []Name{keep(short)}, Files: 1, Bytes: 8})
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Unpack(t.Context(), keep(r), Target{Dir: filepath.Join(t.TempDir(), "release"), Owner: -1, Concurrency: 1}); err == nil {
		t.Error("a chunk that is shorter than said is unpacked")
	}
}

// A file that grows or shrinks during packing is recorded with the number of bytes actually read.
func TestGrowingFile(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "a.log", strings.Repeat("line\n", 1000), 0o644)
	write(t, dir, "b.log", strings.Repeat("line\n", 1000), 0o644)
	f, err := listFiles(dir, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	write(t, dir, "a.log", strings.Repeat("line\n", 2000), 0o644)
	write(t, dir, "b.log", "line\n", 0o644)
	c := newConcatReader(t.Context(), f.dir, f.files, nil)
	defer c.Close()
	var all bytes.Buffer
	if _, err := all.ReadFrom(c); err != nil {
		t.Fatal(err)
	}
	if f.files[0].Size != 5000 || f.files[1].Size != 5 || all.Len() != 5005 {
		t.Errorf("%d and %d bytes, %d in all", f.files[0].Size, f.files[1].Size, all.Len())
	}
}

// Garbage collection removes unreferenced chunks but spares recent ones, which may belong to a running upload.
func TestCollect(t *testing.T) {
	dir, home := sampleProject(t), t.TempDir()
	d := openStore(t, home)
	old, _ := packDir(t, d, dir)
	write(t, dir, "server.js", "new", 0o644)
	now, _ := packDir(t, d, dir)
	if freed, err := d.Collect([]Name{now.Name}); err != nil || freed != 0 {
		t.Errorf("what has just come is removed: %d, %v", freed, err)
	}
	past := time.Now().Add(-2 * gcGracePeriod)
	err := filepath.WalkDir(home, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return os.Chtimes(name, past, past)
	})
	if err != nil {
		t.Fatal(err)
	}
	if freed, err := d.Collect([]Name{now.Name, {1}}); err != nil || freed == 0 || d.Has(old.Name) {
		t.Errorf("what nobody needs stays: %d, %v", freed, err)
	}
	if err := d.Unpack(t.Context(), now.Name, Target{Dir: filepath.Join(t.TempDir(), "release"), Owner: -1, Concurrency: 2}); err != nil {
		t.Errorf("what is needed is gone: %v", err)
	}
}

// Native modules installed for another platform or Node.js version are reported.
func TestNativeModules(t *testing.T) {
	elfFor := func(machine byte) string {
		header := make([]byte, 64)
		copy(header, "\x7fELF\x02\x01\x01")
		header[18] = machine
		return string(header)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"node_modules/@img/sharp-linux-x64/lib/sharp.node":              elfFor(62),
		"node_modules/@img/sharp-linux-arm64/lib/sharp.node":            elfFor(183),
		"node_modules/bcrypt/prebuilds/darwin-x64/bcrypt.node":          "\xcf\xfa\xed\xfe" + strings.Repeat("\x00", 20),
		"node_modules/bcrypt/prebuilds/linux-x64/bcrypt.node":           elfFor(62),
		"node_modules/better-sqlite3/build/Release/better_sqlite3.node": elfFor(183),
	} {
		write(t, dir, name, text, 0o644)
	}
	f, err := listFiles(dir, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	r := Root{Native: findNativePackages(f, "v20.1.0")}
	for _, c := range []struct {
		root                 Root
		platform, node, want string
	}{
		{r, "linux/amd64", "v20.9.0", "[better-sqlite3 was installed for linux/arm64, and not for linux/amd64]"},
		{r, "linux/arm64", "", "[bcrypt was installed for darwin, linux/amd64, and not for linux/arm64]"},
		{Root{Native: []NativePackage{{Package: "a", Platforms: []string{"linux/amd64"}, Node: "v20.1.0"}}}, "linux/amd64", "v18.2.0",
			"[a was installed for Node.js 20, and not for 18]"},
		{Root{Native: []NativePackage{{Package: "a", Platforms: []string{"linux/amd64"}, Node: "v20.1.0"}}}, "linux/amd64",
			"v20.2.0", "[]"},
	} {
		if got := fmt.Sprint(c.root.IncompatibleModules(c.platform, c.node)); got != c.want {
			t.Errorf("%s, %s: %s, want %s", c.platform, c.node, got, c.want)
		}
	}
}

// Ignore files in subfolders apply, also in Windows encodings, and absolute links into the folder become relative.
func TestNestedIgnoreFiles(t *testing.T) {
	top := t.TempDir()
	dir := filepath.Join(top, "releases/5")
	for name, text := range map[string]string{
		"a.js": "x", "conf/secret.key": "x", "conf/app.json": "x", "other/secret.key": "x", "conf/deep/secret.key": "x", "logs/x.log": "x", "data/a.tmp": "x", "lib/index.js": "x",
		"conf/" + IgnoreFile: "secret.key\r\n", "logs/" + IgnoreFile: "\xff\xfe*\x00.\x00l\x00o\x00g\x00\r\x00\n\x00", "data/" + IgnoreFile: "\xef\xbb\xbf/a.tmp",
	} {
		write(t, dir, name, text, 0o644)
	}
	if err := errors.Join(os.Symlink(dir, filepath.Join(top, "current")), os.Symlink(filepath.Join(top, "current/lib"), filepath.Join(dir, "linked"))); err != nil {
		t.Fatal(err)
	}
	f, err := listFiles(filepath.Join(top, "current"), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, file := range f.files {
		if file.Mode.Type() != fs.ModeDir {
			got = append(got, strings.TrimSpace(file.Path+" "+file.Link))
		}
	}
	if want := "[a.js conf/app.json lib/index.js linked lib other/secret.key]"; fmt.Sprint(got) != want || len(f.warnings) > 0 {
		t.Errorf("%v, want %s; %v", got, want, f.warnings)
	}
}

// Has reports whether a chunk's file exists, without verifying its contents.
func (d *ChunkStore) Has(n Name) bool {
	_, err := os.Lstat(d.chunkPath(n))
	return err == nil
}
