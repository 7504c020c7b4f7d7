package deploys

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/storage"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/manual"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// findManualCommand returns the command of docs/backup.md that begins so, for the lab's first server.
func findManualCommand(t *testing.T, start string) string {
	commands := manual.ListCommands(string(readFile(t, "../../../../docs/backup.md")))
	i := slices.IndexFunc(commands, func(command string) bool { return strings.HasPrefix(command, start) })
	if i < 0 {
		t.Fatalf("the manual has no command %q", start)
	}
	return strings.NewReplacer("meshnode", lab.Binary(t), "web-1", "h1").Replace(commands[i])
}

func TestSnapshotIsCompleteAndShowsNothing(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l, dir := lab.New(t, 2), t.TempDir()
	old, file := newServers(l, 1, 1)[0], filepath.Join(dir, "backup.snap")
	p := project.New(t, l, old,
		"name: shop, script: server.js, total: 1, shared_paths: [uploads], secret_env: { GREETING: marker-secret }, env: { A: marker-var }")
	p.Write(".env", "STRIPE_KEY=marker-env\n")
	p.Release("1", 0, "-settle", "0")
	old.Must("exec", "shop", "--", "sh", "-c", "printf marker-upload >uploads/photo")
	old.Must("snapshot", "save", file)
	saved := readFile(t, file)
	if found := regexp.MustCompile("marker-|uploads/photo").Find(saved); found != nil {
		t.Errorf("the file shows %q", found)
	}
	expectCode(t, old.Run("snapshot", "save", "-force", "-partial", file), 2, "has the data of apps")
	expectCode(t, old.Run("snapshot", "save", "-force", "-plain", file), 2, "is encrypted")
	if !bytes.Equal(readFile(t, file), saved) {
		t.Error("a refused snapshot has replaced the file")
	}
	project.ExpectText(t, old.Must("snapshot", "inspect", file), "shop of h1: 1 file")
	expectCode(t, old.RunIn(dir, "sh", "-c", findManualCommand(t, "meshnode snapshot decrypt")), 0)
	if photo := readFile(t, filepath.Join(dir, "shared/h1/shop/uploads/photo")); string(photo) != "marker-upload" {
		t.Errorf("the extracted upload is %q", photo)
	}
	key := fixture.WriteFile(t, filepath.Join(dir, "key"), l.Key)
	l.Key = strings.TrimSpace(old.RunBy(lab.Binary(t), "keygen").Out)
	old.Kill()

	p.N = newServers(l, 2, 2)[0]
	expectCode(t, p.N.Run("snapshot", "restore", "-yes", "-partial", file), 2, "no key at hand opens it", "-key-file")
	expectCode(t, p.N.Run("snapshot", "inspect", file), 2, "-key-file")
	p.N.Must("start", "-n", "later", "-settle", "0", "sleep", "--", "1d")
	project.ExpectText(t, p.N.Must("snapshot", "restore", "-yes", "-key-file", key, file), "later: is not in the snapshot, and stays")
	p.N.Must("describe", "later")
	p.ExpectAnswer(3000, "/", "1marker-secret")
	p.ExpectAnswer(3000, "/uploads", "[photo]")
}

// readBucket returns the content of each object.
func readBucket(t *testing.T, s3 *storage.Server) map[string]string {
	objects, dir := make(map[string]string), s3.Download()
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			objects[name] = string(readFile(t, filepath.Join(dir, name)))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

func TestOffSiteBackupsGoOnAfterARestore(t *testing.T) {
	if !suite.Full() {
		t.Skip("needs weed of SeaweedFS: make test-deploys")
	}
	lab.Beside(t)
	lab.NeedNode(t)
	l, file := lab.New(t, 3), filepath.Join(t.TempDir(), "backup.snap")
	s3, production := storage.Start(t, l), newServers(l, 1, 1)[0]
	p := project.New(t, l, production, "name: shop, script: server.js, total: 1, shared_paths: [uploads]")
	p.Write(".env", "STRIPE_KEY=marker-env\n")
	p.Release("marker-upload", 0, "-settle", "0", "-secret-env", "TOKEN=marker-secret")
	p.ExpectAnswer(3000, "/write", "marker-upload")
	production.Must("set", "backup_bucket="+s3.URL)
	production.Must("db", "backup")
	production.Must("snapshot", "save", file)
	before := readBucket(t, s3)

	second, third := newServers(l, 2, 2)[0], newServers(l, 3, 3)[0]
	second.Must("snapshot", "restore", "-yes", "-rehearsal", s3.URL)
	expectCode(t, second.Run("db", "backup"), 1, "nothing to back up")
	project.ExpectText(t, second.Must("snapshot", "restore", "-yes", s3.URL), "the off-site backups go on")
	project.ExpectText(t, second.Must("db", "backup"), "the bucket has the backup")
	after := readBucket(t, s3)
	for name, content := range before {
		if after[name] != content {
			t.Errorf("the restored cluster has changed %s", name)
		}
		if strings.Contains(name+content, "marker-") {
			t.Errorf("the bucket shows a marker in %s", name)
		}
	}

	refusal := third.Run("snapshot", "restore", "-yes", s3.URL)
	expectCode(t, refusal, 2, "2 clusters back up to this bucket")
	first := regexp.MustCompile(`-backup (\S+)`).FindStringSubmatch(refusal.Err)[1]
	if _, isOfProduction := before[first+"/complete"]; !isOfProduction {
		t.Errorf("the first choice is not production's: %s", refusal.Err)
	}
	project.ExpectText(t, third.Must("snapshot", "decrypt", "-backup", first, s3.URL), "shared/h1/shop/uploads/photo")
	third.Must("snapshot", "restore", "-yes", file)
	project.ExpectText(t, third.Must("db", "backup"), "the bucket has the backup")
}
