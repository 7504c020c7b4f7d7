package random

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"meshnode/e2e/lab"
)

// feature is an app that uses some of what the manual offers. Each is in use in every sequence.
type feature struct {
	name     string
	settings map[string]any // settings are the keys of its app file, beside the common keys.
	env      map[string]string
	workers  int           // workers is the initial number of workers, on each server or with total in the cluster (count).
	doors    []door        // doors are where clients reach it.
	once     bool          // once means that no two workers may ever run at a time.
	home     string        // home is the only server that may run it, "" = all may.
	every    time.Duration // every is how often the clock starts it, 0 = it serves.
	renewed  time.Duration // renewed is how often the clock replaces its workers, 0 = never.
	ships    bool          // ships means that it is deployed with its files.
}

// door is an address of an app, and the clients that come to it.
type door struct {
	port int
	host string // host is the name of the site, "" = none.
	path string
	by   traffic
}

// Limits of the apps. Answers and streams last less than drain, so that none of them may be lost.
const (
	drain  = 5 * time.Second // drain is each app's drain_timeout.
	ending = time.Second     // ending is each app's kill_timeout.
	long   = 1500 * time.Millisecond
	secret = "of nobody else"

	tag     = "disk=ssd"            // tag is one that all servers have.
	watched = "watched-by-the-app"  // watched is a file whose change replaces the workers of the app that watches it.
	broken  = "broken"              // broken is the version of a release that does not start.
	mark    = "X-Marked"            // mark is a field that an app file adds to answers.
	hello   = "hello from a file\n" // hello is what a site of files answers with.
)

// firstScript is in a deployed app's first release only. Clients ask for it for as long as the app exists.
const firstScript = "assets/first-0a1b2c3d.js"

// features is the table of what is in use. A key of the app file that no row has is not tried in combination.
func features() []feature {
	return []feature{
		{name: "web", workers: 1, doors: []door{{port: 3001, by: requests}, {port: 3001, by: repeated}, {port: 3001, by: streams}},
			settings: map[string]any{"script": "./witness.js", "exec_mode": "cluster"}, env: map[string]string{"AT": "3001"}},
		{name: "shop", workers: 1, doors: []door{{port: 80, host: "shop.test", by: requests}, {port: 80, host: "shop.test", by: repeated}, {port: 80, host: "shop.test", by: multiplexed}, {port: 80, host: "shop.test", by: faithful}, {port: 80, host: "shop.test", by: streams}},
			settings: map[string]any{"script": "./witness.js", "exec_mode": "cluster", "hosts": []string{"shop.test"}, "tls": "off", "sticky": "cookie", "access_log": true, "compress": true,
				"rate_limit": "10000/s", "max_body": "1M"}, env: map[string]string{"AT": "3002"}},
		{name: "api", workers: 2, doors: []door{{port: 80, host: "shop.test", path: "/api", by: requests}, {port: 80, host: "shop.test", path: "/api", by: guarded}, {port: 8080, by: repeated}},
			settings: map[string]any{"mode": "port", "listen": 8080, "hosts": []string{"shop.test"}, "paths": []string{"/api"}, "tls": "off", "protocol": "http",
				"headers": map[string]any{mark: "yes"}, "request_headers": map[string]any{"X-Tenant": "eu"}, "redirects": map[string]any{"/api/old/*": "/api/*"}, "strip_path": true, "error_pages": map[string]any{"403": "pages/hello.txt"},
				"locations": map[string]any{"/api/admin": map[string]any{"deny": "all"}, "/api/staff": map[string]any{"basic_auth": map[string]any{"ann": secret}}},
				"balance":   map[string]any{"policy": "least_connections", "concurrency": 16, "retry": false},
				"health":    map[string]any{"type": "http", "path": "/"}}},
		{name: "calls", workers: 1, doors: []door{{port: 8095, by: multiplexed}},
			settings: map[string]any{"mode": "port", "listen": 8095, "protocol": "grpc"}},
		{name: "socket", workers: 2, doors: []door{{port: 8081, by: requests}, {port: 8081, by: streams}},
			settings: map[string]any{"mode": "socket", "listen": 8081, "balance": map[string]any{"policy": "round_robin", "concurrency": 16}}},
		{name: "single", workers: 1, once: true, doors: []door{{port: 8082, by: requests}},
			settings: map[string]any{"mode": "port", "listen": 8082}},
		{name: "db", workers: 1, once: true, doors: []door{{port: 8083, by: requests}},
			home: "h2", settings: map[string]any{"mode": "port", "listen": 8083, "pinned": true, "on": map[string]any{"node": "h2"}, "serves": `test -n "$SECRET"`}},
		{name: "external", workers: 1, doors: []door{{port: 8089, path: "/hello.txt", by: files}},
			settings: map[string]any{"script": nil, "connect": "set by publish", "listen": 8089}},
		{name: "nightly", workers: 1, once: true, every: 6 * time.Second,
			settings: map[string]any{"autorestart": false, "cron": "*/6 * * * * *"}, env: map[string]string{"WORK": "1s"}},
		{name: "names", workers: 1, doors: []door{{port: 8125, by: datagrams}},
			settings: map[string]any{"mode": "port", "listen": "8125/udp"}, env: map[string]string{"DATAGRAMS": "1"}},
		{name: "watched", workers: 1, doors: []door{{port: 8084, by: requests}},
			settings: map[string]any{"mode": "port", "listen": 8084, "watch": []string{watched}, "balance": map[string]any{"policy": "hash"}}},
		{name: "hourly", workers: 1, renewed: 15 * time.Second, doors: []door{{port: 8085, by: requests}},
			settings: map[string]any{"mode": "socket", "listen": 8085, "cron_restart": "*/15 * * * * *", "balance": map[string]any{"policy": "random"}}},
		{name: "shipped", workers: 1, ships: true,
			doors: []door{{port: 8086, by: requests}, {port: 80, host: "shipped.test", path: "/" + filepath.Base(firstScript), by: files}},
			settings: map[string]any{"mode": "port", "listen": 8086, "serves": "http://127.0.0.1:$PORT/", "shared_paths": []string{"data"},
				"hosts": []string{"shipped.test"}, "tls": "off", "root": "assets", "assets": map[string]any{"/": "assets"},
				"keep_assets": "7d"}},
		{name: "vault", workers: 1, doors: []door{{port: 443, host: "vault.test", by: carded}},
			settings: map[string]any{"script": "./witness.js", "exec_mode": "cluster", "hosts": []string{"vault.test"}, "tls": "manual", "client_ca": cardFile,
				"own_port": false, "limits": map[string]any{"open_files": 4096, "connections": 500, "connections_per_client": 500}}, env: map[string]string{"AT": "3003"}},
		{name: "proxied", workers: 1, doors: []door{{port: 8087, by: announced}},
			settings: map[string]any{"mode": "port", "listen": 8087, "proxy_protocol": true, "on": map[string]any{"tag": tag}}},
		{name: "pages", workers: 1, doors: []door{{port: 80, host: "pages.test", path: "/hello.txt", by: files}},
			settings: map[string]any{"script": nil, "root": "./pages", "spa": true, "hosts": []string{"pages.test"}, "tls": "off"}},
	}
}

// featured is the row of an app.
func featured(name string) feature {
	all := features()
	return all[slices.IndexFunc(all, func(f feature) bool { return f.name == name })]
}

// publish has an app run as it should be: by a verb with its app file, or where it is deployed with the folder that holds its files.
func (f feature) publish(w *world, verb string, a app, by *lab.Node, flags ...string) error {
	file := filepath.Join(w.dir, f.name+".json")
	argument := file
	if f.ships {
		dir := filepath.Join(w.dir, f.name)
		if script := filepath.Join(dir, firstScript); verb == "start" {
			if err := errors.Join(os.MkdirAll(filepath.Dir(script), 0o755), os.WriteFile(script, []byte(hello), 0o600)); err != nil {
				return err
			}
			defer os.Remove(script)
		}
		verb, argument, file = "deploy", dir, filepath.Join(dir, "ecosystem.config.json")
		if err := os.WriteFile(filepath.Join(dir, "VERSION"), []byte(a.version), 0o600); err != nil {
			return err
		}
	}
	if err := writeApps(file, f.keys(w, a)); err != nil {
		return err
	}
	return w.verb(by, verb, append(flags, argument)...)
}

// keys returns the app's entry in an app file.
func (f feature) keys(w *world, a app) map[string]any {
	env := map[string]string{"VERSION": a.version}
	one := map[string]any{"name": f.name, "script": "./witness", "instances": a.workers, "env": env, "secret_env": map[string]string{"SECRET": secret}, "drain_timeout": drain.String(), "kill_timeout": ending.String()}
	maps.Copy(env, f.env)
	maps.Copy(one, f.settings)
	if one["connect"] != nil {
		one["connect"] = w.external
	}
	if f.once {
		delete(one, "instances")
		one["total"] = a.workers
		env["NOTES"] = w.dir
	}
	if !f.ships {
		one["cwd"] = w.dir
	}
	maps.DeleteFunc(one, func(_ string, v any) bool { return v == nil })
	return one
}

// writeApps writes an app file.
func writeApps(path string, apps ...map[string]any) error {
	raw, err := json.Marshal(map[string]any{"apps": apps})
	if err != nil {
		return err
	}
	return os.WriteFile(path, raw, 0o600)
}
