package cli

import (
	"encoding/pem"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// sampleValues maps app flags to a valid value, followed by any other flags that they require. "|" stands for a space inside a value. Flags
// that accept any word are omitted.
func sampleValues() map[string]string {
	return map[string]string{
		"interpreter": "prog", "node-args": "--inspect|-r|./x.js", "user": "www-data", "group": "www-data", "instance-var": "SLOT", "increment-var": "PORT",
		"env": "A=1", "secret-env": "B=2", "filter-env": "AWS_*", "i": "3", "port": "80", "listen-timeout": "5s", "kill-timeout": "5s", "drain-timeout": "7s", "watch-time": "5s",
		"wave":    "25%",
		"timeout": "30m -no-autorestart", "overlap": "replace",
		"assets": "/assets=dist -host a.example", "keep-assets": "7d",
		"one-primary":  " -serves true -mode port -port 80 -total 1",
		"ignore-watch": "tmp", "watch-delay": "4s", "max-memory-restart": "300M", "min-uptime": "5s", "max-restarts": "3", "restart-delay": "5s", "exp-backoff-restart-delay": "5s",
		"stop-exit-codes": "7", "cron-restart": "@daily", "health": "/ok", "log-type": "json", "mode": "port", "stop-signal": "SIGINT", "order": "stop-first", "policy": "random",
		"concurrency": "4", "max-connections": "9", "soft-limit": "3", "queue": "10", "queue-timeout": "2s", "slow-start": "9s", "limit-connections": "9", "limit-per-client": "2",
		"proxy-protocol": " -port 80", "trusted-proxy": "10.0.0.0/8 -proxy-protocol", "send-proxy": "v2 -mode port", "total": "1", "pinned": " -total 1", "on-node": "a,b", "on-tag": "disk=ssd",
		"serves": "true -mode port -port 80",
		"host":   "a.example", "path": "/api -host a.example", "protocol": "http", "tls": "off -host a.example",
		"sticky": "cookie -host a.example", "root": "sub -host a.example",
		"max-body": "10M -host a.example", "access-log": " -host a.example", "rate-limit": "9/m -host a.example",
		"compress": " -host a.example", "cache": " -host a.example", "maintenance-page": "down.html -host a.example",
		"response-timeout": "9s -host a.example", "client-ca": "ca.pem -host a.example", "header": "X-A:b -host a.example", "request-header": "X-A:b -host a.example", "strip-path": " -host a.example",
		"no-own-port": " -host a.example", "own-port": " -host a.example",
		"allow": "10.0.0.0/8 -host a.example", "deny": "10.0.0.1 -host a.example", "basic-auth": "ann:x -host a.example",
		"redirect": "/a=/b -host a.example", "cwd": "sub", "shared": "uploads", "build": "true",
	}
}

// transientFlags lists the flags that are no lasting setting of an app, or that replace its script.
func transientFlags() []string { return []string{"name", "no-autostart", "spa", "connect"} }

// normalizeApp clears the fields that differ with every release.
func normalizeApp(app spec.App) spec.App {
	app = app.WithDefaults().Masked()
	app.Standing, app.Bundle.Bytes = spec.Standing{}, 0
	if !app.Bundle.IsZero() {
		app.Bundle.Name = "deployed"
	}
	return app
}

// An app option given to one command stays in force when the next command omits it. An empty value resets it.
func TestOptionsPersist(t *testing.T) {
	f := &fakeNode{seen: seen{keeps: true}}
	term := online(t, f)
	files(t, term)
	term.environ[0] = "HOME=/nowhere"
	site := httptest.NewTLSServer(nil)
	defer site.Close()
	write := func(name string, text []byte) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(term.dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: site.Certificate().Raw}))
	releases := 0
	do := func(line string) spec.App {
		t.Helper()
		f.started = nil
		releases++
		write("server.js", fmt.Append(nil, "release ", releases))
		words := strings.Fields(line)
		for i, word := range words {
			words[i] = strings.ReplaceAll(strings.TrimSuffix(word, "''"), "|", " ")
		}
		term.errs.Reset()
		if code := term.execute(t.Context(), words); code != exitDone || len(f.started) != 1 {
			t.Fatalf("meshnode %s: exit code %d, %d apps started\n%s", line, code, len(f.started), term.errs)
		}
		app := normalizeApp(f.started[0].App)
		delete(app.Env, "NODE_ENV") // only a first deploy sets these
		delete(app.Env, "PORT")
		app.Defaults, app.Scaling.Chosen, app.Scaling.Observing = nil, "", false // these say what meshnode has chosen
		return app
	}
	expectSame := func(line string, want, got spec.App) {
		t.Helper()
		if d := spec.Diff(want, got); len(d) > 0 {
			t.Errorf("%s: %+v", line, d)
		}
	}
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	appfile.NewFlags(fs)
	plain := make(map[string]spec.App)
	for _, verb := range []string{"deploy ", "start -replace "} {
		f.apps, f.status.Apps = nil, nil
		plain[verb] = do(verb + "-n shop server.js -- --verbose")
	}
	names := []string{"shared", "build"}
	for _, o := range appfile.Options() {
		if word, _, _ := strings.Cut(o.Flags, " "); word != "" && !slices.Contains(transientFlags(), word) {
			names = append(names, word)
		}
	}
	for _, name := range names {
		value, given := sampleValues()[name]
		sample, reset := "-"+name+" "+value, "-"+name+" ''"
		if g := fs.Lookup(name); g != nil {
			if b, ok := g.Value.(interface{ IsBoolFlag() bool }); ok && b.IsBoolFlag() {
				sample, reset = "-"+name+value, "-"+name+"=false"
			} else if !given {
				sample = "-" + name + " word"
			}
		}
		for verb, plain := range plain {
			if verb != "deploy " && (name == "shared" || name == "build") {
				continue
			}
			f.apps, f.status.Apps = nil, nil
			first := do(verb + "-n shop " + sample + " server.js -- --verbose")
			if len(spec.Diff(plain, first)) == 0 {
				t.Errorf("%s%s changes nothing", verb, sample)
			}
			if verb == "deploy " {
				expectSame(sample+", then the name alone", first, do("deploy -n shop"))
			}
			other := do(verb + "-n shop -env X=1 server.js")
			delete(other.Env, "X")
			expectSame(verb+sample+", then without", first, other)
			// -move-streams=false is a third value beside the project's default.
			if verb == "deploy " && len(strings.Fields(sample)) < 3 && name != "move-streams" {
				expectSame(sample+", then "+reset, plain, do("deploy -n shop -env X- "+reset+" server.js"))
			}
		}
	}
}

// Flags given with an app file apply to later commands on that file, until they are reset or the file overrides them.
func TestFlagsBesideAFilePersist(t *testing.T) {
	f := &fakeNode{seen: seen{keeps: true}}
	term := online(t, f)
	files(t, term)
	term.environ[0] = "HOME=/nowhere"
	const plain, own = `{"apps": [{"name": "shop", "script": "server.js", "shared_paths": ["data"]}]}`, `{"apps": [{"name": "shop", "script": "server.js", "uid": "shop", "instances": 2}]}`
	for i, c := range []struct {
		verb, file                       string
		args                             []string
		user, namespace, shared, command string
	}{
		{"deploy", plain, []string{"-u", "www-data", "-shared", "uploads", "-namespace", "web", "-build", "true"}, "www-data", "web", "data uploads", "true"},
		{"deploy", plain, nil, "www-data", "web", "data uploads", "true"},
		{"deploy", plain, []string{"-shared", "logs", "-namespace", ""}, "www-data", "", "data uploads logs", "true"},
		{"deploy", own, nil, "shop", "", "uploads logs", "true"},
		{"deploy", plain, []string{"-user", "", "-shared", "", "-build", ""}, "", "", "data", ""},
		{"start", plain, []string{"-uid", "www-data"}, "www-data", "", "", ""},
		{"apply", own, nil, "shop", "", "", ""},
		{"reload", plain, nil, "www-data", "", "", ""},
		{"start", plain, []string{"-uid", ""}, "", "", "", ""},
	} {
		if i == 5 { // start does not apply to a deployed app
			f.apps, f.status.Apps = nil, nil
		}
		writeTree(t, term.dir, map[string]string{"ecosystem.json": c.file, "server.js": strings.Repeat("x", i+1)})
		f.started = nil
		args := append([]string{c.verb, "-detach"}, c.args...)
		if c.verb != "deploy" {
			args = append(args, "ecosystem.json")
		}
		term.errs.Reset()
		if code := term.execute(t.Context(), args); code != exitDone || len(f.started) != 1 {
			t.Fatalf("%d, %v: exit code %d\n%s", i, args, code, term.errs)
		}
		app := f.started[0].App
		if got := strings.Join(app.Bundle.SharedPaths, " "); app.Process.User != c.user ||
			app.Namespace != c.namespace ||
			(got != c.shared && c.verb == "deploy") ||
			(app.Bundle.Build != c.command && c.verb == "deploy") {
			t.Errorf("%d, %v: user %q, namespace %q, shared %q, build %q", i, args, app.Process.User, app.Namespace, got, app.Bundle.Build)
		}
	}
}
