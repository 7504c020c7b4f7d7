package random

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"meshnode/e2e/lab"
)

// traffic is a kind of clients.
type traffic string

const (
	requests    traffic = "request"  // HTTP on new connections, also with answers that take their time
	repeated    traffic = "repeated" // the same on connections that are kept: for apps whose clients are asked to leave before a worker ends
	multiplexed traffic = "http2"    // the same over HTTP/2
	files       traffic = "file"     // HTTP for a file that the servers themselves answer with
	faithful    traffic = "faithful" // HTTP with the cookie that keeps a client on its worker
	streams     traffic = "stream"   // upgraded connections that last
	guarded     traffic = "guarded"  // HTTP for what an app file redirects, changes and keeps closed
	carded      traffic = "carded"   // HTTPS, with a certificate that the site asks for
	announced   traffic = "header"   // HTTP behind a header of the PROXY protocol, as a load balancer in front writes it
	datagrams   traffic = "datagram" // UDP, sent again until there is an answer
)

// patience is how long a client waits for its answer: the manual lets a connection wait for a minute while the only worker of an app is replaced.
const patience = 65 * time.Second

// life is how long a client keeps a connection. That is longer than most operations take, and a former binary carries it until its end.
const life = 8 * time.Second

// loss is something that a client did not get.
type loss struct {
	app, server  string
	by           traffic
	begun, ended time.Time
	what         string
}

// lasting reports whether the client wanted to keep its worker, which ends with that worker or its server.
func (l loss) lasting() bool { return l.by == streams || l.by == faithful }

func (l loss) String() string {
	return fmt.Sprintf("%s: %s to %s at %s, after %s: %s", l.app, l.by, l.server, l.begun.UTC().Format("15:04:05.000"), l.ended.Sub(l.begun).Round(time.Millisecond), l.what)
}

// clients are all clients of the apps, and what they have counted.
type clients struct {
	lab   *lab.Lab
	addrs map[string]string // by server
	over  context.Context   // over ends when no client is to come any more.
	stop  context.CancelFunc
	loops sync.WaitGroup

	mu      sync.Mutex
	open    []string            // open are the servers that get new connections.
	version map[string][]string // version holds the versions that apps may answer with; apps that are not there are not asked.
	unsent  int                 // unsent is the number of requests that were begun and are not sent yet (count).
	sent    map[traffic]int
	moved   int // moved is how often a client with a cookie came to another worker (count).
	lost    []loss
}

// startClients has clients come to every door of every feature, once follow has told them where to.
func startClients(l *lab.Lab, addrs map[string]string, card *tls.Config) *clients {
	c := &clients{lab: l, addrs: addrs, sent: make(map[traffic]int)}
	c.over, c.stop = context.WithCancel(context.Background())
	for _, f := range features() {
		for _, d := range f.doors {
			switch d.by {
			case requests, repeated, files, faithful:
				c.loop(f, d, c.client(d.by != repeated), 0)
				c.loop(f, d, c.client(d.by != repeated), long)
			case multiplexed:
				client := lab.OverHTTP2(c.client(false))
				c.loop(f, d, client, 0)
				c.loop(f, d, client, long)
			case guarded:
				client := c.client(true)
				client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
				c.loop(f, d, client, 0)
			case carded:
				client := c.client(true)
				client.Transport.(*http.Transport).TLSClientConfig = card
				c.loop(f, d, client, 0)
			default:
				c.loop(f, d, nil, 0)
			}
		}
	}
	return c
}

// visit is one client's use of a door.
type visit struct {
	all    *clients
	app    string
	to     door
	client *http.Client  // client asks; nil = the door is for others.
	lasts  time.Duration // lasts is how long the answer takes.
	server string
	known  *session
	may    []string // may are the versions with which the app could answer at the beginning.
	sent   func()   // sent is called when the request is on its way, or will never be.
}

// loop has a client come again and again, each time to some server, until the end.
func (c *clients) loop(f feature, d door, client *http.Client, lasts time.Duration) {
	use := map[traffic]func(visit) error{requests: request, repeated: request, multiplexed: request, files: file, faithful: stays, carded: request, guarded: rules, announced: behind, streams: stream, datagrams: datagram}[d.by]
	renewed, known := time.Now(), &session{}
	c.loops.Go(func() {
		if client != nil {
			defer client.CloseIdleConnections()
		}
		for c.over.Err() == nil {
			time.Sleep(time.Duration(100+rand.IntN(200)) * time.Millisecond)
			if client != nil && time.Since(renewed) > life {
				client.CloseIdleConnections()
				renewed = time.Now()
			}
			v := visit{all: c, app: f.name, to: d, client: client, lasts: lasts, known: known}
			if !c.begin(&v) {
				continue
			}
			begun := time.Now()
			err := use(v)
			v.sent()
			c.end(v, begun, err)
		}
	})
}

// begin chooses a server, if the app is to be asked now.
func (c *clients) begin(v *visit) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.version[v.app]) == 0 || len(c.open) == 0 {
		return false
	}
	c.unsent++
	v.server = c.open[rand.IntN(len(c.open))]
	v.may = c.version[v.app]
	v.sent = sync.OnceFunc(func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.unsent--
	})
	return true
}

func (c *clients) end(v visit, begun time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent[v.to.by]++
	if errors.Is(err, errMoved) { // that costs a session, and no request: servers pass over a worker that is silent for 0.3 s, which on a busy machine all are now and then
		c.moved++
		return
	}
	if err != nil {
		c.lost = append(c.lost, loss{app: v.app, server: v.server, by: v.to.by, begun: begun, ended: time.Now(), what: err.Error()})
	}
}

// follow tells clients what there is from now on: the servers that are up in all the states, and the apps that serve in all of them, in the version of any. It
// returns when what was begun before has been sent.
func (c *clients) follow(states ...*state) {
	c.mu.Lock()
	c.open, c.version = nil, make(map[string][]string)
	for _, name := range states[0].up() {
		if !slices.ContainsFunc(states, func(s *state) bool { return s.servers[name] != up }) {
			c.open = append(c.open, name)
		}
	}
	for _, name := range states[0].serving() {
		for _, s := range states {
			if !slices.Contains(s.serving(), name) {
				delete(c.version, name)
				break
			}
			c.version[name] = append(c.version[name], s.apps[name].version)
		}
	}
	c.mu.Unlock()
	c.settle()
}

// settle waits until what was begun has been sent.
func (c *clients) settle() {
	for over := time.Now().Add(patience); time.Now().Before(over); time.Sleep(10 * time.Millisecond) {
		c.mu.Lock()
		unsent := c.unsent
		c.mu.Unlock()
		if unsent == 0 {
			return
		}
	}
}

// without tells clients to open no new connection to a server.
func (c *clients) without(server string) {
	c.mu.Lock()
	c.open = slices.DeleteFunc(slices.Clone(c.open), func(s string) bool { return s == server })
	c.mu.Unlock()
	c.settle()
}

// counted returns what was lost since the last time.
func (c *clients) counted() []loss {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := c.lost
	c.lost = nil
	return out
}

// close ends all clients; answers that they wait for may still come.
func (c *clients) close() {
	c.mu.Lock()
	c.version = nil
	c.mu.Unlock()
	c.stop()
	c.loops.Wait()
}

// client returns an HTTP client with connections of its own.
func (c *clients) client(newConns bool) *http.Client {
	client := c.lab.Client(newConns)
	client.Timeout = patience
	return client
}

// allowed reports whether a client may be answered with a version: one that was there when it began, or one that has come since.
func (v visit) allowed(version string) bool {
	v.all.mu.Lock()
	defer v.all.mu.Unlock()
	return slices.Contains(v.may, version) || slices.Contains(v.all.version[v.app], version)
}
