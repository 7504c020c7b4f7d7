package nextjs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// nginxConfig has three fronts for the workers of PM2: the usual one, one that sends the scripts itself, and a cache, which is wrong for
// members and edits.
const nginxConfig = `user root; daemon off; master_process off; pid %[1]s/nginx.pid; events { worker_connections 4096; }
http { access_log off; proxy_temp_path %[1]s/proxy; client_body_temp_path %[1]s/body; proxy_cache_path %[1]s/cache keys_zone=pages:1m;
  ssl_certificate %[2]s; ssl_certificate_key %[3]s; ssl_protocols TLSv1.3; keepalive_requests 10000000; open_file_cache max=1000;
  upstream next { server 127.0.0.1:3000; keepalive 64; } proxy_http_version 1.1; proxy_set_header Connection "";
  server { listen 443 ssl http2; location / { proxy_pass http://next; } }
  server { listen 444 ssl http2; location / { proxy_pass http://next; }
    location /_next/static/ { alias %[4]s/.next/static/; gzip_static on; } }
  server { listen 445 ssl http2; location / { proxy_pass http://next; proxy_cache pages; } } }`

const pm2Config = `{"apps": [{"script": "node_modules/next/dist/bin/next", "args": "start", "exec_mode": "cluster"}]}`

const wattConfig = `{"$schema": "https://schemas.platformatic.dev/@platformatic/next/3.80.2.json", "logger": {"level": "warn"},
 "runtime": {"logger": {"level": "warn"}, "server": {"hostname": "0.0.0.0", "port": 3000}},
 "cache": {"adapter": "valkey", "url": "valkey://127.0.0.1:6379"}}`

// front is a server with one worker of the shop.
type front struct {
	name string
	host *lab.Host
	port int
	pids []int
}

// BenchmarkVisit gives the CPU time of all of a server's processes, in microseconds: medians of interleaved rounds. It needs npm's
// registry, Node.js, h2load, NGINX and valkey-server. E2E_BEFORE may name another binary to compare with.
func BenchmarkVisit(b *testing.B) {
	l := lab.New(b, 4)
	dir := buildShop(b, "rm -r app/function && sed -i /useCache/d next.config.js") // Watt has no handler for it
	certificate, key := filepath.Join(dir, "../cert.pem"), filepath.Join(dir, "../key.pem")
	fixture.RunShell(b, dir, "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=shop.test "+
		"-addext subjectAltName=DNS:shop.test -out "+certificate+" -keyout "+key)
	fronts := []front{{"meshnode", l.Host(1), 443, nil}, {"pm2+nginx", l.Host(2), 443, nil}, {"pm2+nginx-static", l.Host(2), 444, nil},
		{"nginx-cache", l.Host(2), 445, nil}, {"watt", l.Host(3), 3000, nil}}
	nodes := []*lab.Node{l.Host(1).Prepare()}
	if before := os.Getenv("E2E_BEFORE"); before != "" {
		nodes, fronts = append(nodes, l.Host(4).Prepare()), append(fronts, front{"before", l.Host(4), 443, nil})
		nodes[1].Program = before
	}
	for _, n := range nodes {
		n.Restart()
		n.Voters(time.Minute, 1, 1)
		n.Must("cert", "import", certificate, key)
		if r := n.RunLong(dir, "deploy", "-host", "shop.test", "-build", "true", "-i", "1"); r.Code != 0 {
			b.Fatal(r.Out, r.Err)
		}
	}
	startPeers(b, l, dir, certificate, key)
	costs := make(map[string][]float64)
	for _, f := range fronts { // no start or build may run beside a measurement
		f.listFiles(b, l)
	}
	for i := range fronts {
		fronts[i].warm(b, l)
	}
	for b.Loop() {
		for _, f := range fronts {
			for name, cost := range f.measure(b, l) {
				costs[f.name+":"+name] = append(costs[f.name+":"+name], cost)
			}
		}
	}
	for name, all := range costs {
		b.ReportMetric(slices.Sorted(slices.Values(all))[len(all)/2], name)
	}
}

func startPeers(b *testing.B, l *lab.Lab, dir, certificate, key string) {
	b.Helper()
	work, watt := b.TempDir(), filepath.Join(b.TempDir(), "shop")
	fixture.RunShell(b, dir, "cp -a . "+watt+" && find .next/static -name '*.js' -exec gzip -k9 {} +")
	err := errors.Join(os.WriteFile(work+"/nginx.conf", fmt.Appendf(nil, nginxConfig, work, certificate, key, dir), 0o600),
		os.WriteFile(dir+"/pm2.json", []byte(pm2Config), 0o600), os.WriteFile(watt+"/watt.json", []byte(wattConfig), 0o600))
	if err != nil {
		b.Fatal(err)
	}
	fixture.RunShell(b, watt, "npm install --no-audit --no-fund wattpm@3.80.2 @platformatic/next@3.80.2 @platformatic/job-queue")
	start := func(h *lab.Host, dir, line string) {
		c := h.Command("sh", "-c", line)
		c.Dir, c.Env = dir, append(os.Environ(), "PM2_HOME="+work, "NODE_ENV=production")
		if err := c.Start(); err != nil {
			b.Fatal(err)
		}
		go func() { _ = c.Wait() }() // the lab ends all that runs on its hosts
	}
	start(l.Host(2), dir, lab.Path(b, "e2e/bench/node_modules/.bin/pm2")+" start pm2.json")
	start(l.Host(2), work, "nginx -e error.log -p . -c nginx.conf")
	start(l.Host(3), work, "valkey-server --save ''")
	start(l.Host(3), watt, "rm -r .next && node_modules/.bin/wattpm build && node_modules/.bin/wattpm start")
}

// url has no TLS for Watt, which so is spared that work.
func (f *front) url(path string) string {
	if f.name == "watt" {
		return "http://shop.test" + path
	}
	return "https://shop.test" + path
}

func (f *front) address() string { return fmt.Sprintf("%s:%d", f.host.IP, f.port) }

// listFiles returns the front page, and the scripts that a browser loads for it.
func (f *front) listFiles(b *testing.B, l *lab.Lab) (paths []string) {
	b.Helper()
	var page []byte
	lab.Eventually(b, time.Minute, func() (err error) {
		page, err = runInside(l, "curl", "-skf", "--connect-to", "::"+f.address(), f.url("/"))
		if err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		return nil
	})
	paths = []string{"/"}
	for _, script := range regexp.MustCompile(`<script src="([^"]+)" (?:id="\w+" )?async`).FindAllSubmatch(page, -1) {
		paths = append(paths, string(script[1]))
	}
	return paths
}

func runInside(l *lab.Lab, program string, args ...string) (out []byte, err error) {
	err = l.Inside(func() (err error) {
		out, err = exec.CommandContext(context.Background(), program, args...).Output()
		return err
	})
	return out, err
}

// warm also finds the processes that last. PM2 starts short-lived helpers.
func (f *front) warm(b *testing.B, l *lab.Lab) {
	b.Helper()
	before, firstErr := f.host.Running()
	f.load(b, l, f.listFiles(b, l), 8, 4)
	f.load(b, l, []string{"/live"}, 8, 100) // V8 has optimised the rendering by then
	after, err := f.host.Running()
	if err = errors.Join(firstErr, err); err != nil {
		b.Fatal(err)
	}
	f.pids = slices.DeleteFunc(after, func(pid int) bool { return !slices.Contains(before, pid) })
}

func (f *front) measure(b *testing.B, l *lab.Lab) map[string]float64 {
	b.Helper()
	const clients, enough = 8, 400 * time.Millisecond
	files, costs := f.listFiles(b, l), make(map[string]float64)
	var spent time.Duration
	visits := 0
	for ; spent < enough; visits += clients { // each has a connection of its own
		spent += f.load(b, l, files, clients, 1)
	}
	costs["visit"] = float64(spent.Microseconds()) / float64(visits)
	for name, path := range map[string]string{"page": "/", "dynamic": "/live"} {
		for times := 4; costs[name] == 0; times *= 3 {
			if spent = f.load(b, l, []string{path}, clients, times); spent >= enough {
				costs[name] = float64(spent.Microseconds()) / float64(clients*times)
			}
		}
	}
	return costs
}

// load has each client ask for all paths so many times, and returns the server's CPU time.
func (f *front) load(b *testing.B, l *lab.Lab, paths []string, clients, times int) time.Duration {
	b.Helper()
	requests := clients * times * len(paths)
	args := []string{"--tls13-ciphers=TLS_AES_128_GCM_SHA256", fmt.Sprint("-c", clients), fmt.Sprint("-n", requests),
		"-H", "Accept-Encoding: gzip", "--connect-to", f.address(), "--connection-inactivity-timeout=20"}
	if len(paths) > 1 && f.name != "watt" {
		args = append(args, "-m10")
	} else {
		args = append(args, "--h1")
	}
	for _, path := range paths {
		args = append(args, f.url(path))
	}
	before := l.ReadCPU(f.pids...)
	out, err := runInside(l, "h2load", args...)
	if !strings.Contains(string(out), fmt.Sprintf(" %d 2xx", requests)) {
		b.Fatalf("%s %v: %v\n%s", f.name, paths, err, out)
	}
	return l.ReadCPU(f.pids...) - before
}
