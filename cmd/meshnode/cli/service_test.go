package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestServiceMistakes(t *testing.T) {
	for flags, want := range map[string]string{
		"-connect 5433 -port 7":                              "give it a name",
		"-replace -n db -connect 5433":                       "no address for its clients",
		"-n db -connect 5433":                                "no address for its clients",
		"-n db -connect 5433 -port 7 server.js":              "remove either connect or the script",
		"-n db -connect postgres://a:b@db/x -port 7":         "as host:port",
		"-n db -connect :5433 -port 7":                       "as host:port",
		"-n db -connect 53 -port 7/udp":                      "only TCP",
		"-n db -connect 5433 -port 7 -health tcp":            "use serves",
		"-n db -connect 5433 -port 7 -mode cluster":          "remove script, mode and wait_ready",
		"-n db -connect db.test:80 -host a.test":             "must be on a loopback address",
		"-n db -connect localhost:7 -port 127.0.0.1:7":       "name the program's server",
		"-n db -connect 7 -port 7 -on-node a,b -serves true": "change one of the two ports",
		"-n db -connect 5433 -port 7 -serves tcp://db:1":     "not an HTTP URL",
		"-port 7 -serves true server.js":                     "set mode: port",
	} {
		f := &fakeNode{}
		term := online(t, f)
		files(t, term)
		if code := term.run(t, "start "+flags); code == exitDone || len(f.started) > 0 || !strings.Contains(term.errs.String(), want) {
			t.Errorf("%s: exit %d, want %q in: %s", flags, code, want, term.errs)
		}
	}
}

func TestOpenServicePortsGetAWarning(t *testing.T) {
	for port, open := range map[string]bool{
		"5432": true, "0.0.0.0:6379": true, "[::]:27017": true, "11211/udp": true, "127.0.0.1:5432": false, "10.0.0.1:3306": false, "8080": false,
	} {
		for _, verb := range []string{"plan", "apply", "deploy", "start server.js -port " + port} {
			term := online(t, &fakeNode{})
			files(t, term)
			term.environ[0] = "HOME=/nowhere"
			file := "apps: [{name: db, script: server.js, port: '" + port + "'}]"
			if err := os.WriteFile(filepath.Join(term.dir, "meshnode.yaml"), []byte(file), 0o600); err != nil {
				t.Fatal(err)
			}
			if term.run(t, verb); strings.Contains(term.errs.String(), "is open to the network") != open {
				t.Errorf("%s with port %s: %s", verb, port, term.errs)
			}
		}
	}
}

// An app with connect gets no files, or each deploy of the web app would give it a release and reset database connections.
func TestDeployGivesNoFilesToConnect(t *testing.T) {
	f := &fakeNode{}
	term := online(t, f)
	files(t, term)
	term.environ[0] = "HOME=/nowhere"
	file := "apps: [{name: db, connect: 5433, port: '127.0.0.1:5432'}, {name: web, script: server.js}]"
	if err := os.WriteFile(filepath.Join(term.dir, "meshnode.yaml"), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	if term.run(t, "deploy"); len(f.started) != 2 || !f.started[0].App.Bundle.IsZero() || f.started[1].App.Bundle.IsZero() {
		t.Errorf("started %+v\n%s", f.started, term.errs)
	}
}
