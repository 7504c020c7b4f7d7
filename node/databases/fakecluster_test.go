package databases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

const (
	day           = 24 * time.Hour
	testClusterID = "0123456789abcdef0123456789abcdef"
)

var errInjected = errors.New("the test has made it fail")

func shopID() spec.DatabaseID { return spec.DatabaseID{Project: "shop", Engine: spec.Postgres} }

func firstNight() time.Time { return time.Date(2027, time.January, 4, backupHour, 0, 0, 0, time.UTC) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newKeys(t *testing.T) *join.Keyring {
	key, err := peerport.NewKey()
	must(t, err)
	return join.NewKeyring(key)
}

// fault makes one call of the surroundings fail. The zero value is none.
type fault struct {
	call        int // counted from 1
	takesEffect bool
}

// fakeCluster is the surroundings of several managers, with the real state machine. It has one database, that of shopID.
type fakeCluster struct {
	afterAction func(ctx context.Context, node string, name peerAction) // before the asking server has the result

	t         *testing.T
	machine   *fsm.Machine
	keys      *join.Keyring
	servers   map[string]*fakeServer
	objects   map[string]fakeObject
	bucketMu  sync.Mutex // guards objects, while an action runs
	instances []*fakeInstance
	now       time.Time

	failsDumps, failsProofs, isBucketDown bool

	mu     sync.Mutex // guards the fields below, the machine, and the servers' data, while an action runs
	fault  fault
	calls  int
	name   string
	failed string // the call that fault has hit
	dumps  []*fakeDump
}

func newFakeCluster(t *testing.T, names ...string) *fakeCluster {
	c := &fakeCluster{t: t, machine: fsm.New(nil), keys: newKeys(t), servers: map[string]*fakeServer{}, objects: map[string]fakeObject{},
		now: firstNight().Add(-time.Hour)}
	must(t, c.apply(fsm.Command{Found: &fsm.Found{ClusterID: testClusterID}}))
	for _, name := range names {
		c.addServer(name)
	}
	return c
}

func (c *fakeCluster) addServer(name string) {
	s := &fakeServer{cluster: c, folder: c.t.TempDir(), data: map[string]string{}}
	s.instance = c.newInstance(s)
	opts := Options{Folder: s.folder, Keys: c.keys, Logger: hclog.NewNullLogger(),
		WriteSnapshot: func(_ context.Context, to io.Writer) ([]string, error) {
			_, err := io.WriteString(to, "snapshot")
			return nil, err
		}}
	s.Manager = newManager(opts, name, surroundings{config: c, servers: c, engines: s, now: func() time.Time { return c.now },
		openServer: c.openServer,
		newBucket:  func(_ string, keys ...string) (objectStore, error) { return fakeBucket{c, keys}, nil }})
	c.servers[name] = s
}

func (c *fakeCluster) intercept(name string, do func() error) error {
	c.mu.Lock()
	c.calls++
	fails := c.calls == c.fault.call
	if fails {
		c.failed = name
	}
	c.mu.Unlock()
	switch {
	case !fails:
		return do()
	case c.fault.takesEffect:
		return cmp.Or(do(), errInjected)
	}
	return errInjected
}

func (c *fakeCluster) apply(command fsm.Command) error {
	command, err := command.Prepare()
	if err != nil {
		return err
	}
	encoded, err := fsm.Encode(command)
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	err = c.machine.Apply(c.State().Index+1, encoded).Err
	if errors.Is(err, fsm.ErrConflict) {
		return api.Errorf(api.CodeConflict, "", "%v", err)
	}
	return err
}

func (c *fakeCluster) State() *spec.Cluster { return c.machine.State() }

func (c *fakeCluster) CatchUp(ctx context.Context) error { return c.intercept("CatchUp", ctx.Err) }

func (c *fakeCluster) Propose(_ context.Context, command fsm.Command) (uint64, error) {
	err := c.intercept("Propose", func() error { return c.apply(command) })
	return c.State().Index, err
}

func (c *fakeCluster) listNames() []string { return slices.Sorted(maps.Keys(c.servers)) }

func (c *fakeCluster) isUp(node string) bool {
	return c.servers[node] != nil && !c.servers[node].isDown
}

func (c *fakeCluster) ask(ctx context.Context, node string, name peerAction, j job) (result api.DatabaseResult, err error) {
	if !c.isUp(node) {
		return result, api.Errorf(api.CodeUnavailable, "", "the server %s is down", node)
	}
	err = c.intercept(fmt.Sprintf("ask %s to %s", node, name), func() (err error) {
		result, err = c.servers[node].findPeerAction(name)(ctx, j)
		if c.afterAction != nil {
			c.afterAction(ctx, node, name)
		}
		return err
	})
	return result, err
}

func (c *fakeCluster) listUp() []string {
	return slices.DeleteFunc(c.listNames(), func(node string) bool { return !c.isUp(node) })
}

func (c *fakeCluster) findLeader() *fakeServer { return c.servers[c.listUp()[0]] }

func (c *fakeCluster) readRecord() record {
	c.t.Helper()
	r, err := c.findLeader().records.findRecord(shopID())
	must(c.t, err)
	return r
}

// findHome returns the server that the record names.
func (c *fakeCluster) findHome() *fakeServer { return c.servers[c.readRecord().Node] }

// run is a request of an operator. It returns the output.
func (c *fakeCluster) run(name api.DatabaseAction, request api.DatabaseRequest, input string) (string, error) {
	var out strings.Builder
	request.DatabaseID = shopID()
	j := job{request, api.Stdio{In: strings.NewReader(input), Out: &out, Err: io.Discard}}
	_, err := c.findLeader().findAction(name)(c.t.Context(), j)
	return out.String(), err
}

// runPrepared does what the command line does for create, restore and move.
func (c *fakeCluster) runPrepared(name api.DatabaseAction, request api.DatabaseRequest, input string) error {
	request.DatabaseID = shopID()
	prepared, err := c.findLeader().findAction(api.DatabasePrepare)(c.t.Context(), job{request, api.Stdio{Err: io.Discard}})
	if err != nil {
		return err
	}
	request.Node = prepared.Target
	_, err = c.run(name, request, input)
	return err
}

func (c *fakeCluster) createShop(node, data string) {
	c.t.Helper()
	must(c.t, c.runPrepared(api.DatabaseCreate, api.DatabaseRequest{Node: node}, ""))
	c.findHome().data[""] = data
}

func (c *fakeCluster) setBucket() {
	c.t.Helper()
	_, err := c.run(api.BucketSet, api.DatabaseRequest{Bucket: "fake"}, "")
	must(c.t, err)
}

func (c *fakeCluster) passNight() error {
	c.now = findLastNight(c.now).Add(day + time.Minute)
	return c.findLeader().backups.takeDueBackups(c.t.Context())
}
