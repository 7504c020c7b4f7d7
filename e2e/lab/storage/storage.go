package storage

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// Server is SeaweedFS, an S3-compatible server, with the bucket and key of the manual.
type Server struct {
	URL, Dir string

	t     *testing.T
	login string
	host  *lab.Host
	cmd   *exec.Cmd
}

// Start runs it on a new host.
func Start(t *testing.T, l *lab.Lab) *Server {
	t.Helper()
	_, err := exec.LookPath("weed")
	if err != nil {
		t.Skip("needs SeaweedFS: its program weed in PATH")
	}
	s := &Server{t: t, host: l.AddHost(), Dir: t.TempDir()}
	s.startWithKey("your/secret+1")
	t.Cleanup(s.stop)
	s.awaitPut("")
	return s
}

func (s *Server) startWithKey(secret string) {
	s.login = "your-key:" + secret
	s.URL = "http://" + s.login + "@" + s.host.IP + ":8333/your-bucket"
	fixture.WriteFile(s.t, s.Dir+"/s3.json", fmt.Sprintf(`{"identities": [{"name": "you", "actions": ["Admin", "Read", "Write", "List"],
		"credentials": [{"accessKey": "your-key", "secretKey": %q}]}]}`, secret))
	// It gets its own /tmp, where it has sockets with fixed names.
	s.cmd = s.host.Command("unshare", "--mount", "sh", "-ec", `mount -n --bind "$0" /tmp; exec weed server -dir /tmp -ip "$1" `+
		"-master.telemetry=false -master.volumeSizeLimitMB=512 -volume.max=30 -s3 -s3.config /tmp/s3.json", s.Dir, s.host.IP)
	err := s.cmd.Start()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *Server) stop() { _, _ = s.cmd.Process.Kill(), s.cmd.Wait() }

func (s *Server) awaitPut(object string) {
	lab.Eventually(s.t, 2*time.Minute, func() error {
		return s.newRequest(object, "-X", "PUT").Run()
	})
}

func (s *Server) newRequest(object string, flags ...string) *exec.Cmd {
	return s.host.Command("curl", append(flags, "-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "-u", s.login,
		"-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "http://"+s.host.IP+":8333/your-bucket"+object)...)
}

func (s *Server) send(object string, flags ...string) []byte {
	s.t.Helper()
	out, err := s.newRequest(object, flags...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v: %s", object, err, out)
	}
	return out
}

// Download returns a folder with a file for each of the bucket's first 1,000 objects.
func (s *Server) Download() string {
	dir := s.t.TempDir()
	for _, key := range regexp.MustCompile(`<Key>(.*?)</Key>`).FindAllSubmatch(s.send(""), -1) {
		s.send("/"+string(key[1]), "--create-dirs", "-o", filepath.Join(dir, string(key[1])))
	}
	return dir
}

// Upload puts each file of a folder into the bucket.
func (s *Server) Upload(dir string) {
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			s.send("/"+name, "-T", filepath.Join(dir, name))
		}
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// RevokeKey makes the server accept only a new URL.
func (s *Server) RevokeKey() {
	s.stop()
	s.startWithKey("your/secret+2")
	s.awaitPut("/ready")
}

// Adapt puts the server's URL into a command of the manual.
func (s *Server) Adapt(command string) string {
	return strings.ReplaceAll(command, "https://your-key:your-secret@s3.example.com/your-bucket", s.URL)
}
