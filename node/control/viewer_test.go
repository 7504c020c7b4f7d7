package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/monitor"
	"meshnode/node/monitor/events"
	"meshnode/node/monitor/history"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// startPeer serves the canned responses of a busy server with four apps and 16 workers.
func startPeer(b *testing.B, node string) *api.Client {
	b.Helper()
	requests := stats.Requests{Classes: [5]uint64{0, 90000, 2000, 700, 3}, Time: stats.Phases{Queue: 1.2345, Worker: 987.654, Client: 3.21}}
	for i := range 25 {
		requests.Durations[i] = uint64(100 * (i + 1))
	}
	status := api.LocalStatus{Member: api.MemberStatus{Node: node, Standing: api.Standing{Free: &api.Free{}}}, Time: time.Now(),
		Traffic: map[string]api.LocalTraffic{}, Progress: map[string]api.NodeProgress{}, Clients: map[string]api.ClientCounts{}}
	for i := range 16 {
		app := fmt.Sprint("app", i%4)
		status.Workers = append(status.Workers,
			api.WorkerStatus{App: app, Worker: fmt.Sprint(i / 4), Node: node, PID: 12345, Status: "ready",
				Mode: "cluster", CPU: 12.3456789, Memory: 123456789, Load: 0.123456789, Uptime: 12345.6789})
		status.Traffic[app], status.Progress[app] = api.LocalTraffic{Recent: requests, Seconds: 30}, api.NodeProgress{Node: node, Want: 4}
		status.Clients[app] = api.ClientCounts{}
	}
	statusText, errStatus := json.Marshal(status)
	historyText, errHistory := json.Marshal(slices.Repeat([]api.LocalStep{{Requests: &requests, Memory: 123456789, Seconds: 60}}, 60))
	eventsText, errEvents := json.Marshal(listEvents(200))
	logText, errLog := json.Marshal(api.LogLine{Time: time.Now(), Node: node, App: "app0", Worker: "1", Text: strings.Repeat("word ", 20)})
	texts := map[string][]byte{"status": statusText, "history": historyText, "events": eventsText,
		"logs": bytes.Repeat(append(logText, '\n'), 30)}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, errStatus, errHistory, errEvents, errLog); err != nil {
		b.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(texts[path.Base(r.URL.Path)])
	})}
	go func() { _ = server.Serve(listener) }()
	client := api.NewClient(func(context.Context) (net.Conn, error) { return net.Dial("tcp", listener.Addr().String()) })
	b.Cleanup(func() { client.Close(); server.Close() })
	return client
}

func listEvents(count int) (all []api.Event) {
	for i := range count {
		all = append(all, api.Event{ID: fmt.Sprint(i), Time: time.Unix(int64(i), 0), Kind: fmt.Sprint("kind", i%5),
			App: fmt.Sprint("app", i%4), Text: "app0/1 on web-1 was replaced: it uses 210 MiB"})
	}
	return all
}

// readLogs asks each server for the last lines of an app.
func readLogs(b *testing.B, peers map[string]*api.Client) {
	b.Helper()
	for _, peer := range peers {
		lines := 0
		err := peer.ReadLines(b.Context(), api.OpLocalLogs, api.LogQuery{}, func(api.LogLine) error { lines++; return nil })
		if err != nil || lines != 30 {
			b.Fatal(lines, err)
		}
	}
}

func queryAll[In, Out any](b *testing.B, peers map[string]*api.Client, op api.Operation[In, Out], in In) map[string]Out {
	b.Helper()
	var mu sync.Mutex
	var wg sync.WaitGroup
	all := make(map[string]Out)
	for node, peer := range peers {
		wg.Go(func() {
			response, err := api.Ask(b.Context(), peer, op, in)
			if err != nil {
				b.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			all[node] = response
		})
	}
	wg.Wait()
	return all
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// One iteration is a minute of a dashboard showing one app: 20 requests for events, ten for the status, four each for workers and logs, and
// one for the history. The CPU time includes the peers' HTTP handling but no TLS.
func BenchmarkViewerOf100Servers(b *testing.B) {
	peers := make(map[string]*api.Client)
	for i := range 100 {
		peers[fmt.Sprint("web-", i)] = startPeer(b, fmt.Sprint("web-", i))
	}
	replicas := map[string]*api.Client{"web-0": peers["web-0"], "web-1": peers["web-1"]}
	log := events.OpenLog(filepath.Join(b.TempDir(), events.FileName))
	for _, e := range listEvents(api.MaxEvents) {
		log.Add(e)
	}
	before := cpuTime()
	for b.Loop() {
		for range 4 {
			workersByApp(queryAll(b, peers, api.OpLocalStatus, api.Brief("app0")))
			readLogs(b, peers)
		}
		for range 20 {
			query := api.EventQuery{App: "app0", Lines: 100, Overview: true}
			log.List(query)
			queryAll(b, replicas, api.OpLocalEvents, query)
		}
		for range 10 {
			all, status := queryAll(b, peers, api.OpLocalStatus, api.Scope{}), api.Status{}
			for app := range workersByApp(all) {
				status.Apps = append(status.Apps, api.AppStatus{App: app, Usage: api.Usage{Requests: monitor.Summarize(all, app)}})
			}
			for _, l := range all {
				status.Members = append(status.Members, l.Member)
			}
			status.Warnings = rankFindings(appFindings(all, &spec.Cluster{}, status.Apps), all, time.Now())
			if _, err := json.Marshal(status); err != nil || len(status.Apps) != 4 {
				b.Fatal(status.Apps, err)
			}
		}
		steps := queryAll(b, peers, api.OpLocalHistory, api.HistoryQuery{Step: time.Minute})
		history.Merge(slices.Collect(maps.Values(steps)), time.Minute, time.Now())
	}
	b.ReportMetric(100*(cpuTime()-before).Minutes()/float64(b.N), "%core")
}
