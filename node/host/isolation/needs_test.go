package isolation

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNeedsOfARootProject(t *testing.T) {
	dir := t.TempDir()
	home, release := filepath.Join(dir, "home"), filepath.Join(dir, "release")
	for _, folder := range []string{home + "/.n8n", release, dir + "/reports"} {
		if err := os.MkdirAll(folder, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	stranger := User{UID: os.Getuid() + 1, GID: os.Getgid() + 1}
	for _, tc := range []struct{ file, text, loss string }{
		{"server.js", "app.get('/media/:id'); app.get('/home/news'); exec('/bin/sh'); // see /etc/passwd", ""},
		{"server.js", "fs.readFileSync('" + release + "/a')", ""},
		{"server.js", "fs.writeFileSync(`" + dir + "/reports/${name}`)", dir + "/reports"},
		{"server.js", "fs.writeFileSync('" + dir + "/reports/new.txt')", dir + "/reports"},
		{".env", "DATABASE_URL=file:" + dir + "/reports/db", dir + "/reports"},
		{"server.js", "path.join(os.homedir(), '.n8n')", home + "/.n8n"},
		{"server.js", "path.join(os.homedir(), '.other')", ""},
		{"server.js", "execSync('systemctl reload nginx')", "it runs systemctl"},
		{"job.sh", "# docker run\nmeshnode snapshot save x", "it runs meshnode"},
		{"deploy.sh", "meshnode deploy", ""},
	} {
		path := filepath.Join(release, tc.file)
		if err := os.WriteFile(path, []byte(tc.text), 0o600); err != nil {
			t.Fatal(err)
		}
		needs := Needs{Own: []string{release}, Home: home}
		needs.AddSources(release, []string{"sh", "job.sh"})
		if loss := needs.FindLoss("mn-shop", stranger); !strings.Contains(loss, tc.loss) || (loss == "") != (tc.loss == "") {
			t.Errorf("%s with %s loses %q, want %q", tc.file, tc.text, loss, tc.loss)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
}
