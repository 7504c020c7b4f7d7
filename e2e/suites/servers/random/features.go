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

// feature is an app that exercises some features of the manual. Every sequence runs all of these apps.
type feature struct {
	name         string
	settings     map[string]any // app file keys, in addition to the common ones
	env          map[string]string
	workers      int // initial count: per server, or in the cluster for a singleton
	endpoints    []endpoint
	singleton    bool          // two workers must never run at the same time
	pinnedTo     string        // the only server that may run the app; "" = any
	jobInterval  time.Duration // 0 = not a scheduled job
	restartEvery time.Duration // interval of scheduled restarts; 0 = never
	deployed     bool          // deployed with its files
}

// endpoint is an address of an app and the kind of client that uses it.
type endpoint struct {
	port    int
	host    string // site name; "" = none
	path    string
	kind    clientKind
	headers string // further lines in the request of a silent client
}

// Settings of the apps. Slow responses take less than drainTimeout, so none may be lost.
const (
	drainTimeout = 5 * time.Second
	killTimeout  = time.Second
	slowResponse = 1500 * time.Millisecond
	secret       = "of nobody else"

	serverTag     = "disk=ssd"            // set on all servers
	watchedFile   = "watched-by-the-app"  // a change restarts the app that watches it
	brokenVersion = "broken"              // a release that fails to start
	markHeader    = "X-Marked"            // response header added by an app file
	helloText     = "hello from a file\n" // content of the static files
)

// firstScript is in a deployed app's first release only. Clients ask for it for as long as the app exists.
const firstScript = "assets/first-0a1b2c3d.js"

// features returns the apps under test. An app file key that appears in no row is not tested in combination.
func features() []feature { return append(kindsOfApps(), handoverApps()...) }

// handoverApps returns the apps whose clients watch how one worker takes over from another.
func handoverApps() []feature {
	return []feature{
		// Round robin sends most requests through a second server, also without load.
		{name: "ledger", workers: 1, endpoints: append(registerEndpoints(8090), endpoint{port: 8090, kind: talking}),
			settings: map[string]any{"mode": "port", "listen": 8090, "protocol": "http", "drain_timeout": nil,
				"balance": map[string]any{"policy": "round_robin"}}},
		// It stops first, and has the drain time of an app to which meshnode itself has given one worker.
		{name: "chat", workers: 1, singleton: true, endpoints: append(silentEndpoints(8091), endpoint{port: 8091, kind: talking}),
			settings: map[string]any{"mode": "port", "listen": 8091, "protocol": "http", "drain_timeout": "30s"}},
	}
}

func kindsOfApps() []feature {
	return []feature{
		{name: "web", workers: 1,
			endpoints: []endpoint{{port: 3001, kind: plainHTTP}, {port: 3001, kind: keepAlive}, {port: 3001, kind: streams}},
			settings:  map[string]any{"script": "./witness.js", "exec_mode": "cluster"}, env: map[string]string{"AT": "3001"}},
		{name: "shop", workers: 1,
			endpoints: []endpoint{{port: 80, host: "shop.test", kind: plainHTTP}, {port: 80, host: "shop.test", kind: keepAlive},
				{port: 80, host: "shop.test", kind: multiplexed}, {port: 80, host: "shop.test", kind: sticky},
				{port: 80, host: "shop.test", kind: streams}},
			settings: map[string]any{"script": "./witness.js", "exec_mode": "cluster", "hosts": []string{"shop.test"}, "tls": "off", "sticky": "cookie", "access_log": true, "compress": true,
				"rate_limit": "10000/s", "max_body": "1M"}, env: map[string]string{"AT": "3002"}},
		{name: "api", workers: 2, endpoints: append(silentEndpoints(8080), endpoint{port: 8080, kind: keepAlive},
			endpoint{port: 80, host: "shop.test", path: "/api", kind: plainHTTP},
			endpoint{port: 80, host: "shop.test", path: "/api", kind: guarded}),
			settings: map[string]any{"mode": "port", "listen": 8080, "hosts": []string{"shop.test"}, "paths": []string{"/api"}, "tls": "off", "protocol": "http",
				"headers": map[string]any{markHeader: "yes"}, "request_headers": map[string]any{"X-Tenant": "eu"},
				"redirects": map[string]any{"/api/old/*": "/api/*"}, "strip_path": true,
				"error_pages": map[string]any{"403": "pages/hello.txt"},
				"locations": map[string]any{"/api/admin": map[string]any{"deny": "all"},
					"/api/staff": map[string]any{"basic_auth": map[string]any{"ann": secret}}},
				"balance": map[string]any{"policy": "least_connections", "concurrency": 16, "retry": false},
				"health":  map[string]any{"type": "http", "path": "/"}}},
		{name: "calls", workers: 1, endpoints: []endpoint{{port: 8095, kind: multiplexed}},
			settings: map[string]any{"mode": "port", "listen": 8095, "protocol": "grpc"}},
		{name: "socket", workers: 2, endpoints: []endpoint{{port: 8081, kind: plainHTTP}, {port: 8081, kind: streams}},
			settings: map[string]any{"mode": "socket", "listen": 8081, "balance": map[string]any{"policy": "round_robin", "concurrency": 16}}},
		{name: "single", workers: 1, singleton: true, endpoints: []endpoint{{port: 8082, kind: plainHTTP}},
			settings: map[string]any{"mode": "port", "listen": 8082}},
		{name: "db", workers: 1, singleton: true, endpoints: []endpoint{{port: 8083, kind: plainHTTP}},
			pinnedTo: "h2", settings: map[string]any{"mode": "port", "listen": 8083, "pinned": true, "on": map[string]any{"node": "h2"},
				"serves": `test -n "$SECRET"`}},
		{name: "external", workers: 1, endpoints: []endpoint{{port: 8089, path: "/hello.txt", kind: staticFile}},
			settings: map[string]any{"script": nil, "connect": "set by publish", "listen": 8089}},
		{name: "nightly", workers: 1, singleton: true, jobInterval: 6 * time.Second,
			settings: map[string]any{"autorestart": false, "cron": "*/6 * * * * *"}, env: map[string]string{"WORK": "1s"}},
		{name: "names", workers: 1, endpoints: []endpoint{{port: 8125, kind: datagrams}},
			settings: map[string]any{"mode": "port", "listen": "8125/udp"}, env: map[string]string{"DATAGRAMS": "1"}},
		{name: "watched", workers: 1, endpoints: []endpoint{{port: 8084, kind: plainHTTP}},
			settings: map[string]any{"mode": "port", "listen": 8084, "watch": []string{watchedFile},
				"balance": map[string]any{"policy": "hash"}}},
		{name: "hourly", workers: 1, restartEvery: 15 * time.Second, endpoints: []endpoint{{port: 8085, kind: plainHTTP}},
			settings: map[string]any{"mode": "socket", "listen": 8085, "cron_restart": "*/15 * * * * *", "balance": map[string]any{"policy": "random"}}},
		{name: "shipped", workers: 1, deployed: true,
			endpoints: []endpoint{{port: 8086, kind: plainHTTP},
				{port: 80, host: "shipped.test", path: "/" + filepath.Base(firstScript), kind: staticFile}},
			settings: map[string]any{"mode": "port", "listen": 8086, "serves": "http://127.0.0.1:$PORT/", "shared_paths": []string{"data"},
				"hosts": []string{"shipped.test"}, "tls": "off", "root": "assets", "assets": map[string]any{"/": "assets"},
				"keep_assets": "7d"}},
		{name: "vault", workers: 1, endpoints: []endpoint{{port: 443, host: "vault.test", kind: mutualTLS}},
			settings: map[string]any{"script": "./witness.js", "exec_mode": "cluster", "hosts": []string{"vault.test"}, "tls": "manual",
				"client_ca": certFile,
				"own_port":  false, "limits": map[string]any{"open_files": 4096, "connections": 500, "connections_per_client": 500}},
			env: map[string]string{"AT": "3003"}},
		{name: "proxied", workers: 1, endpoints: []endpoint{{port: 8087, kind: proxyProto}},
			settings: map[string]any{"mode": "port", "listen": 8087, "proxy_protocol": true, "trusted_proxies": []string{"0.0.0.0/0"},
				"on": map[string]any{"tag": serverTag}}},
		{name: "pages", workers: 1, endpoints: []endpoint{{port: 80, host: "pages.test", path: "/hello.txt", kind: staticFile}},
			settings: map[string]any{"script": nil, "root": "./pages", "spa": true, "hosts": []string{"pages.test"}, "tls": "off"}},
	}
}

func featureOf(name string) feature {
	all := features()
	return all[slices.IndexFunc(all, func(f feature) bool { return f.name == name })]
}

// publish writes the app file for a and passes it to a command. A deployed app always uses deploy, with its folder.
func (f feature) publish(w *world, command string, a app, via *lab.Node, flags ...string) error {
	file := filepath.Join(w.dir, f.name+".json")
	argument := file
	if f.deployed {
		dir := filepath.Join(w.dir, f.name)
		if script := filepath.Join(dir, firstScript); command == "start" {
			if err := errors.Join(os.MkdirAll(filepath.Dir(script), 0o755), os.WriteFile(script, []byte(helloText), 0o644)); err != nil {
				return err
			}
			defer os.Remove(script)
		}
		command, argument, file = "deploy", dir, filepath.Join(dir, "ecosystem.config.json")
		if err := os.WriteFile(filepath.Join(dir, "VERSION"), []byte(a.version), 0o644); err != nil {
			return err
		}
	}
	if err := writeApps(file, f.appEntry(w, a)); err != nil {
		return err
	}
	return w.runCLI(via, command, append(flags, argument)...)
}

// appEntry returns the app's entry in an app file.
func (f feature) appEntry(w *world, a app) map[string]any {
	env := map[string]string{"VERSION": a.version, "STORE": w.storeDir()}
	entry := map[string]any{"name": f.name, "script": "./witness", "instances": a.workers, "env": env,
		"secret_env": map[string]string{"SECRET": secret}, "drain_timeout": drainTimeout.String(), "kill_timeout": killTimeout.String()}
	maps.Copy(env, f.env)
	maps.Copy(entry, f.settings)
	if entry["connect"] != nil {
		entry["connect"] = w.external
	}
	if f.singleton {
		delete(entry, "instances")
		entry["total"] = a.workers
		env["NOTES"] = w.dir
	}
	if !f.deployed {
		entry["cwd"] = w.dir
	}
	maps.DeleteFunc(entry, func(_ string, v any) bool { return v == nil })
	return entry
}

// writeApps writes an app file.
func writeApps(path string, apps ...map[string]any) error {
	raw, err := json.Marshal(map[string]any{"apps": apps})
	if err != nil {
		return err
	}
	return os.WriteFile(path, raw, 0o600)
}
