package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"meshnode/e2e/bench/front"
)

// Kinds of jobs before which a front stands.
const (
	kindForward = "forward"
	kindHeld    = "held"
	kindSkew    = "skew"
	kindCell    = "cell"
	kindLost    = "lost"

	kindDirectives = "directives"
	kindHTTP2      = "http2"
	kindBuilds     = "builds"
	kindFiles      = "files"
)

// The fronts.
const (
	nginx        = "nginx"
	nginxHTTP    = "nginx http"
	haproxy      = "haproxy"
	haproxyHTTP  = "haproxy http"
	haproxyTLS   = "haproxy tls"
	caddy        = "caddy"
	meshHTTP     = "meshnode http"
	meshHTTP2    = "meshnode http, two servers"
	nginxHTTPS   = "nginx https"
	haproxyHTTPS = "haproxy https"
	meshHTTPS    = "meshnode https"
	nginxEdge    = "nginx http, log and limit"
	meshEdge     = "meshnode http, log and limit"
)

// least asks a front for the policy of that name.
const least = "/least connections"

func proxyJobs() []job {
	var out []job
	add := func(kind, name, mode string, who ...string) {
		for _, w := range who {
			out = append(out, job{Kind: kind, Name: name, Mode: mode, Contender: w})
		}
	}
	add(kindForward, toCheap, "", nginx, haproxy, meshnode, haproxyTLS, nginxHTTP, haproxyHTTP, caddy, meshHTTP, meshHTTP2, nginxHTTPS,
		meshHTTPS, nginxEdge, meshEdge)
	add(kindForward, toNode, "", nginx, haproxy, meshnode, nginxHTTP, meshHTTP)
	out = append(out, workerTimeJobs()...)
	add(kindIdleFront, idleFront, "", nginx, haproxy, meshnode)
	add(kindHeld, "idle connections", "", nginx, haproxy, meshnode, nginxHTTP, meshHTTP)
	add(kindHTTP2, "http2", "", nginxHTTPS, haproxyHTTPS, meshHTTPS)
	add(kindFiles, filesName, "", nginxHTTPS, meshHTTPS)
	add(kindFiles, filesName, guardedFiles, nginxHTTPS, meshHTTPS)
	add(kindDirectives, directives, "", meshHTTP)
	add(kindBuilds, builds, "", meshHTTP, meshHTTP2)
	for _, mode := range skewModes {
		who := []string{nginxHTTP + least, haproxyHTTP + least, caddy + least, meshHTTP2}
		switch mode {
		case newConns:
			who = append(who, meshnode, nginx+least, haproxy+least)
		case crowded, packed:
			who = []string{meshnode, nginx + least, haproxy + least}
		}
		add(kindSkew, "one of four servers ten times slower", mode, who...)
	}
	for _, mode := range rateModes {
		add(kindRates, ratesName, mode, meshnode, nginx+least, haproxy+least)
	}
	for _, name := range []string{cellEqual, cellSlow} {
		add(kindCell, name, "", meshnode, meshnode+"/round robin", meshnode+least, meshnode+"/random")
	}
	add(kindOverload, overloadName, fourServers, nginxHTTP+least, haproxyHTTP+least, haproxy+least, meshnode, meshHTTP2)
	for _, name := range []string{killed, stopped} {
		add(kindLost, "a server "+name, keepAlive, nginx, nginxHTTP, haproxy, haproxyHTTP, caddy, meshnode)
	}
	return append(out, supervisorJobs()...)
}

// isFront reports whether a job has a front, and no supervisor.
func (j job) isFront() bool {
	switch j.Kind {
	case kindForward, kindHeld, kindSkew, kindRates, kindCell, kindLost, kindOverload, kindDirectives, kindHTTP2, kindBuilds,
		kindIdleFront, kindWorkerTime, kindFiles:
		return true
	}
	return false
}

// openLoop reports whether a job measures latencies, and has to be scheduled at once whatever else the machine does.
func (j job) openLoop() bool {
	switch j.Kind {
	case kindSkew:
		return j.Mode == keepAlive || j.Mode == newConns // busy loops beside it are to have their share
	case kindRates, kindCell, kindLost, kindWorkerLost, kindOverload, kindCrowded:
		return true
	}
	return false
}

// runFront runs a job with a front.
func runFront(ctx context.Context, j job, r *result) (err error) {
	f, err := front.New(j.Contender, j.Bin, j.Dir)
	if err != nil {
		return err
	}
	defer func() {
		if os.Geteuid() != 0 { // in namespaces of its own everything ends with the job
			err = errors.Join(err, f.Close())
		}
	}()
	switch j.Kind {
	case kindForward:
		err = runForward(ctx, j, f, r)
	case kindIdleFront:
		err = runIdleFront(ctx, j, f, r)
	case kindHeld:
		err = runHeld(ctx, j, f, r)
	case kindHTTP2:
		err = runHTTP2(ctx, j, f, r)
	case kindFiles:
		err = runFiles(ctx, j, f, r)
	case kindBuilds:
		err = runBuilds(ctx, j, r)
	case kindWorkerTime:
		err = runWorkerTime(ctx, j, r)
	case kindDirectives:
		err = runDirectives(ctx, j, f, r)
	case kindSkew, kindRates:
		err = runSkew(ctx, j, f, r)
	case kindCell:
		err = runCell(ctx, j, f, r)
	case kindOverload:
		err = runOverload(ctx, j, f, r)
	case kindLost:
		err = runLost(ctx, j, f, r)
	}
	if err == nil {
		r.Version, err = f.Version(ctx)
		if strings.HasPrefix(j.Contender, meshnode) {
			r.Version = "meshnode " + strings.TrimPrefix(r.Version, "meshnode ")
		}
	}
	return err
}

// server is the command line of one of the benchmark's own servers.
func (j job) server(kind string) ([]string, error) {
	self, err := os.Executable()
	return []string{self, serverWord, kind}, err
}

// settled gives health checks and just-in-time compilers a moment.
func settled() { time.Sleep(1500 * time.Millisecond) }

// nodeApp is the benchmark's app as a command of its own.
func (j job) nodeApp() ([]string, error) {
	script := filepath.Join(j.Dir, "app.js")
	return []string{"node", script}, j.install("app.js", script)
}
