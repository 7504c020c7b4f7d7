package crowd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"meshnode/e2e/lab"
)

// InTime is within what a message or a page must be answered.
const InTime = time.Second

// Options describe a crowd.
type Options struct {
	Entries []string // host:port; clients take them in turn, and keep theirs
	Clients int
	Arrival time.Duration // over which they connect
	Every   time.Duration // between two messages of a client
	Pages   int           // requests a second
	// Open makes a WebSocket; nil for one by HTTP/1.1.
	Open func(ctx context.Context, entry string) (*Socket, error)
}

// attempt is a message or a page.
type attempt struct {
	at       time.Time
	isInTime bool
}

type disconnect struct {
	at       time.Time
	client   int
	isPolite bool
}

// Crowd is the running clients.
type Crowd struct {
	Options
	lab    *lab.Lab
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu              sync.Mutex // guards all below
	messages, pages []*attempt
	disconnects     []disconnect
	sent            int
	isSilent        bool
	where           map[int]lab.Answer // the worker that has answered each client on its present connection
}

// Start begins to connect the clients. One that is closed returns after 1 to 2 s.
func Start(l *lab.Lab, o Options) *Crowd {
	ctx, cancel := context.WithCancel(context.Background())
	c := &Crowd{Options: o, lab: l, cancel: cancel, where: make(map[int]lab.Answer)}
	if c.Open == nil {
		c.Open = c.openByUpgrade
	}
	for i := range o.Clients {
		c.wg.Go(func() { (&client{crowd: c, index: i}).run(ctx) })
	}
	if o.Pages > 0 {
		c.wg.Go(func() { c.visitPages(ctx) })
	}
	return c
}

// Stop ends all clients.
func (c *Crowd) Stop() {
	c.cancel()
	c.wg.Wait()
}

func (c *Crowd) openByUpgrade(ctx context.Context, entry string) (*Socket, error) {
	conn, err := c.lab.DialContext(ctx, "tcp", entry)
	if err != nil {
		return nil, err
	}
	return Upgrade(conn, Host)
}

// sleep reports whether the whole time has passed.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

type client struct {
	crowd *Crowd
	index int

	// The crowd's lock guards these:
	socket  *Socket // nil while it is away
	waiting []*attempt
}

func (cl *client) run(ctx context.Context) {
	c, random := cl.crowd, rand.New(rand.NewPCG(uint64(cl.index), 1))
	if !sleep(ctx, c.Arrival*time.Duration(cl.index)/time.Duration(c.Clients)) {
		return
	}
	first := time.Second/2 + time.Duration(random.Int64N(int64(c.Every)))
	c.wg.Go(func() {
		for due := time.Now().Add(first); sleep(ctx, time.Until(due)); due = due.Add(c.Every) {
			cl.sendMessage()
		}
	})
	for {
		socket, err := c.Open(ctx, c.Entries[cl.index%len(c.Entries)])
		if err == nil {
			cl.receiveMessages(ctx, socket)
		}
		if !sleep(ctx, time.Second+time.Duration(random.Int64N(int64(time.Second)))) {
			return
		}
	}
}

// sendMessage counts a message that falls due while the client is away as failed.
func (cl *client) sendMessage() {
	c, message := cl.crowd, &attempt{at: time.Now()}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.isSilent {
		return
	}
	c.messages = append(c.messages, message)
	if cl.socket != nil && cl.socket.Send() == nil {
		cl.waiting, c.sent = append(cl.waiting, message), c.sent+1
	}
}

func (cl *client) receiveMessages(ctx context.Context, socket *Socket) {
	c := cl.crowd
	stopWatching := context.AfterFunc(ctx, socket.Close)
	c.mu.Lock()
	cl.socket, cl.waiting = socket, nil
	c.mu.Unlock()
	payload, err := socket.Receive()
	for ; err == nil; payload, err = socket.Receive() {
		cl.recordAnswer(payload)
	}
	isPolite := errors.Is(err, io.EOF)
	c.mu.Lock()
	cl.socket = nil
	if ctx.Err() == nil {
		delete(c.where, cl.index)
		c.disconnects = append(c.disconnects, disconnect{time.Now(), cl.index, isPolite})
	}
	c.mu.Unlock()
	stopWatching()
	socket.Close()
}

func (cl *client) recordAnswer(payload []byte) {
	var worker lab.Answer
	err := json.Unmarshal(payload, &worker)
	c := cl.crowd
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil || len(cl.waiting) == 0 {
		return
	}
	cl.waiting[0].isInTime = time.Since(cl.waiting[0].at) < InTime
	cl.waiting, c.where[cl.index] = cl.waiting[1:], worker
}

func (c *Crowd) visitPages(ctx context.Context) {
	visitor := c.lab.Client(false)
	visitor.Timeout = InTime
	defer visitor.CloseIdleConnections()
	var visits sync.WaitGroup
	defer visits.Wait()
	for i, due := 0, time.Now(); sleep(ctx, time.Until(due)); i, due = i+1, due.Add(time.Second/time.Duration(c.Pages)) {
		visits.Go(func() {
			page := &attempt{at: time.Now()}
			page.isInTime = fetchPage(visitor, c.Entries[i%len(c.Entries)]) == nil
			c.mu.Lock()
			defer c.mu.Unlock()
			c.pages = append(c.pages, page)
		})
	}
}

func fetchPage(visitor *http.Client, entry string) error {
	request, err := http.NewRequest(http.MethodGet, "http://"+entry, nil) //nolint:noctx // the client has a timeout
	if err != nil {
		return err
	}
	request.Host = Host
	response, err := visitor.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// ListWorkers returns the worker of each client that is connected, and has got an answer since.
func (c *Crowd) ListWorkers() []lab.Answer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.where))
}

// Silence ends the messages, and leaves the clients connected.
func (c *Crowd) Silence() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isSilent = true
}

// CountSent returns how many messages were written to an open WebSocket.
func (c *Crowd) CountSent() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sent
}

// Figures describe a span of time.
type Figures struct {
	Messages, Pages float64 // the share that was answered in time; 1 if there were none
	Reconnects      float64 // for each client
	MostReconnects  int     // of one client
	Peak            float64 // the most disconnects in one second, as a share of all clients
	Abrupt          int     // disconnects by a reset, or within a message
}

func (f Figures) String() string {
	return fmt.Sprintf("messages %.1f %%, pages %.1f %%, reconnects %.2f (at most %d), peak %.0f %%, abrupt %d",
		100*f.Messages, 100*f.Pages, f.Reconnects, f.MostReconnects, 100*f.Peak, f.Abrupt)
}

// Measure returns the figures of what began between two times. A message of the last second may still get its answer.
func (c *Crowd) Measure(from, to time.Time) Figures {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := Figures{Messages: findShareInTime(c.messages, from, to), Pages: findShareInTime(c.pages, from, to)}
	total, bySecond, byClient := 0, make(map[time.Duration]int), make(map[int]int)
	for _, d := range c.disconnects {
		if d.at.Before(from) || d.at.After(to) {
			continue
		}
		second := d.at.Sub(from) / time.Second
		total++
		bySecond[second]++
		byClient[d.client]++
		f.Peak, f.MostReconnects = max(f.Peak, float64(bySecond[second])/float64(c.Clients)), max(f.MostReconnects, byClient[d.client])
		if !d.isPolite {
			f.Abrupt++
		}
	}
	f.Reconnects = float64(total) / float64(c.Clients)
	return f
}

func findShareInTime(attempts []*attempt, from, to time.Time) float64 {
	all, late := 0.0, 0.0
	for _, a := range attempts {
		if a.at.Before(from) || a.at.After(to) {
			continue
		}
		all++
		if !a.isInTime {
			late++
		}
	}
	return 1 - late/max(all, 1)
}
