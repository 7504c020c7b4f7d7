package purges

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer/web/cache"
	"meshnode/mesh"
	"meshnode/node/portable/api"
)

const app = "shop/1 a"

// network connects real ledgers, unless a link is cut.
type network struct {
	t       *testing.T
	mu      sync.Mutex // guards all below
	servers map[string]*server
	cut     map[[2]string]bool
}

type server struct {
	*Ledger
	member mesh.Member
	stop   func()
}

func newNetwork(t *testing.T, names ...string) *network {
	t.Helper()
	n := &network{t: t, servers: make(map[string]*server), cut: make(map[[2]string]bool)}
	for _, name := range names {
		n.start(name, t.TempDir())
	}
	return n
}

func (n *network) start(name, folder string) {
	l := Open(Options{Folder: folder, Node: name, Logger: hclog.NewNullLogger(), HasApp: func(string) bool { return true },
		Timeout: func() time.Duration { return time.Minute },
		Peers:   func() ([]mesh.Member, bool) { return n.listPeers(name), true },
		Ask: func(_ context.Context, m mesh.Member, ours api.Purges) (api.Purges, error) {
			n.mu.Lock()
			to, isCut := n.servers[m.Name], n.cut[[2]string{min(name, m.Name), max(name, m.Name)}]
			n.mu.Unlock()
			if isCut {
				return api.Purges{}, errors.New("cut")
			}
			return to.Receive(ours)
		}})
	ctx, cancel := context.WithCancel(n.t.Context())
	var running sync.WaitGroup
	running.Go(func() { l.Run(ctx) })
	s := &server{Ledger: l, member: mesh.Member{Name: name, StartedAt: time.Now()}, stop: func() { cancel(); running.Wait(); l.Close() }}
	n.t.Cleanup(s.stop)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.servers[name] = s
	for _, other := range n.servers {
		other.Wake()
	}
}

func (n *network) listPeers(of string) (members []mesh.Member) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for name, s := range n.servers {
		if name != of {
			members = append(members, s.member)
		}
	}
	return members
}

func (n *network) get(name string) *server {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.servers[name]
}

func (n *network) setCut(a, b string, isCut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut[[2]string{min(a, b), max(a, b)}] = isCut
}

func (n *network) restart(name string, losesDisk bool) {
	s := n.get(name)
	s.stop()
	folder := s.opts.Folder
	if losesDisk {
		folder = n.t.TempDir()
	}
	n.start(name, folder)
}

func (n *network) purge(name string, tags ...cache.Tag) (behind []string) {
	n.t.Helper()
	var purges []api.Purge
	for _, tag := range tags {
		purges = append(purges, api.Purge{Tag: uint64(tag)})
	}
	behind, err := n.get(name).Purge(n.t.Context(), app, purges)
	if err != nil {
		n.t.Fatal(err)
	}
	return behind
}

func (n *network) has(name string, tag cache.Tag, since int64) bool {
	return n.get(name).Table(app).HasPurged([]cache.Tag{tag, cache.EverythingTag()}, since)
}

func (n *network) await(name string, tag cache.Tag, since int64) {
	n.t.Helper()
	for deadline, tick := time.Now().Add(time.Minute), time.Tick(time.Millisecond); !n.has(name, tag, since); <-tick {
		if time.Now().After(deadline) {
			n.t.Fatalf("%s does not learn of the purge of %x", name, tag)
		}
	}
}

func TestPurgeHasReachedAllWhenItReturns(t *testing.T) {
	n, tag := newNetwork(t, "a", "b", "c"), cache.TagOf("prices")
	for range 3 {
		since := n.get("c").Table(app).Version()
		if behind := n.purge("a", tag); len(behind) > 0 || !n.has("c", tag, since) || n.has("c", cache.TagOf("other"), 0) {
			t.Fatalf("%v are behind", behind)
		}
	}
}

func TestPurgeOfAnEventLoopReachesAll(t *testing.T) {
	n, tag := newNetwork(t, "a", "b"), cache.TagOf("prices")
	n.get("a").Table(app).Purge(tag)
	n.await("b", tag, 0)
}

func TestPurgeGoesAroundACut(t *testing.T) {
	n, tag := newNetwork(t, "a", "b", "c"), cache.TagOf("prices")
	n.setCut("a", "c", true)
	if behind := n.purge("a", tag); !slices.Equal(behind, []string{"c"}) {
		t.Errorf("%v are behind", behind)
	}
	n.await("c", tag, 0)
}

// Whatever was cut or restarted, a page that a server had before a purge ends there, and the ledgers come to rest.
func TestEveryPurgeReachesEveryServer(t *testing.T) {
	names := []string{"a", "b", "c", "d"}
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			n, random := newNetwork(t, names...), rand.New(rand.NewPCG(seed, 126))
			pick := func() string { return names[random.IntN(len(names))] }
			before := make(map[cache.Tag]map[string]int64)
			for range 60 {
				n.setCut(pick(), pick(), random.IntN(2) == 0)
				if random.IntN(8) == 0 {
					n.restart(pick(), false)
				}
				tag := cache.TagOf(fmt.Sprint(random.IntN(10)))
				before[tag] = make(map[string]int64)
				for _, name := range names {
					before[tag][name] = n.get(name).Table(app).Version()
				}
				n.purge(pick(), tag)
			}
			n.mu.Lock()
			clear(n.cut)
			n.mu.Unlock()
			for tag, versions := range before {
				for name, version := range versions {
					n.await(name, tag, version)
				}
			}
			n.restart("a", true)
			for tag := range before {
				n.await("a", tag, 0)
			}
		})
	}
}

func TestStalledServerAsksBeforeItServes(t *testing.T) {
	n, tag := newNetwork(t, "a", "b"), cache.TagOf("prices")
	n.get("a").stop() // so that it sends nothing by itself
	n.get("a").mu.Lock()
	n.get("a").isClosed = false
	n.get("a").mu.Unlock()
	if err := n.get("a").add(app, []api.Purge{{Tag: uint64(tag)}}); err != nil {
		t.Fatal(err)
	}
	<-n.get("b").Table(app).CatchUp()
	if !n.has("b", tag, 0) {
		t.Error("it has not caught up")
	}
}

func TestTooManyTagsBecomeOnePurgeOfEverything(t *testing.T) {
	n := newNetwork(t, "a", "b")
	old, table := cache.TagOf("old"), n.get("a").Table(app)
	n.purge("a", old)
	n.setCut("a", "b", true)
	for batch := range 3 {
		tags := make([]cache.Tag, maxTags/3+1)
		for i := range tags {
			tags[i] = cache.Tag(batch<<32 | i<<1)
		}
		n.purge("a", tags...)
	}
	if len(table.byTag) > maxTags*6/10 || !n.has("a", old, 0) || n.get("a").Stats().Overflows != 1 {
		t.Errorf("%d tags are left, %+v", len(table.byTag), n.get("a").Stats())
	}
	since := n.get("b").Table(app).Version()
	n.setCut("a", "b", false)
	n.await("b", 2, since)
}

func TestBrokenLineCostsNoOther(t *testing.T) {
	n, first, second := newNetwork(t, "a"), cache.TagOf("first"), cache.TagOf("second")
	n.purge("a", first)
	file := n.get("a").Table(app).file
	text, _ := os.ReadFile(file)
	if err := os.WriteFile(file, append(text, "ab12 17"...), 0o644); err != nil {
		t.Fatal(err)
	}
	n.restart("a", false)
	n.purge("a", second)
	n.restart("a", false)
	if !n.has("a", first, 0) || !n.has("a", second, 0) {
		t.Error("a purge is lost")
	}
}

func TestWorkerPurgesOnlyItsOwnApp(t *testing.T) {
	l := newNetwork(t, "a").get("a")
	file := strings.TrimPrefix(l.Environ("blog")[0], "MESHNODE_PURGES=")
	client := http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(filepath.Dir(file), "socket"))
	}}}
	defer client.CloseIdleConnections()
	for name, want := range map[string]int{"blog": http.StatusNoContent, "shop": http.StatusForbidden} {
		url := fmt.Sprintf("http://node/?app=%s&token=%s", name, filepath.Base(file))
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(`[{"tag": "a", "grace": 0}]`))
		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, response.Body)
		response.Body.Close()
		if isPurged := l.Table(name).Version() > 0; response.StatusCode != want || isPurged != (name == "blog") {
			t.Errorf("%s: status %d, purged: %v", name, response.StatusCode, isPurged)
		}
	}
}
