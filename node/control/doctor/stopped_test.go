package doctor

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// offlineFindings runs the checks for a stopped node and returns the findings by subject.
func offlineFindings(t *testing.T, s config.Settings) map[string]api.Check {
	t.Helper()
	out := make(map[string]api.Check)
	for _, c := range DiagnoseStopped(t.Context(), s) {
		if c.State == api.CheckFinding && c.Subject != "open files" { // that limit depends on the test machine
			out[c.Subject] = c
		}
	}
	return out
}

func settings(t *testing.T) config.Settings {
	return config.Settings{Node: "n", Bind: "127.0.0.1:0", DataDir: filepath.Join(t.TempDir(), "data")}
}

// A node with the wrong key restarts in a loop and so locks its data folder. The doctor must still find the wrong key.
func TestStoppedWhileItStarts(t *testing.T) {
	other := open(t, "a", newKey(t))
	s := settings(t)
	f, err := join.OpenFolder(s.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	s.Join, s.Key = []string{other.addr}, newKey(t).String()
	got := offlineFindings(t, s)
	if !strings.Contains(got["node"].What, "has the data folder") || !strings.Contains(got["key"].What, "different cluster keys") || len(got) != 2 {
		t.Errorf("found %+v", got)
	}
}

func TestStopped(t *testing.T) {
	taken := open(t, "a", newKey(t))
	for name, c := range map[string]struct {
		change                func(s *config.Settings)
		subject, what, remedy string
	}{
		"nothing is wrong": {func(*config.Settings) {}, "", "", ""},
		"the port":         {func(s *config.Settings) { s.Bind = taken.addr }, "port", "is in use on n", "ss -tulpn"},
		"another address":  {func(s *config.Settings) { s.Bind = "192.0.2.1:0" }, "port", "cannot be opened", "-bind"},
		"a broken key":     {func(s *config.Settings) { s.Key = "mk1-x" }, "key", "MESHNODE_KEY", ""},
		"a key for all": {func(s *config.Settings) {
			if err := os.MkdirAll(s.DataDir, 0o700); err != nil {
				t.Fatal(err)
			}
			path := filepath.Join(s.DataDir, join.KeyFile)
			if err := errors.Join(os.WriteFile(path, []byte(newKey(t).String()), 0o600), os.Chmod(path, 0o644)); err != nil {
				t.Fatal(err)
			}
		}, "key", "mode 0644", "chmod 600"},
	} {
		s := settings(t)
		c.change(&s)
		got := offlineFindings(t, s)
		if c.subject == "" && len(got) == 0 {
			continue
		}
		if f := got[c.subject]; len(got) != 1 || !strings.Contains(f.What, c.what) || !strings.Contains(f.Remedy, c.remedy) {
			t.Errorf("%s: found %+v", name, got)
		}
	}
}

// A malformed host name is reported as unknown without a DNS query.
func TestNamesThatAreNone(t *testing.T) {
	all := checkJoinAddrDNS("n",
		resolveSeeds(t.Context(), config.Settings{Join: []string{"a..b:7946", "127.0.0.9:7946"}, Bind: "127.0.0.1:7946"}))
	if len(all) != 1 || all[0].State != api.CheckFinding || !strings.Contains(all[0].What, "n cannot resolve the join address a..b") {
		t.Errorf("found %+v", all)
	}
}
