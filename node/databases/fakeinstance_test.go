package databases

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"meshnode/node/cluster/sealed"
	"meshnode/node/copies"
	"meshnode/node/copies/copiestest"
	"meshnode/node/databases/archive"
	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
)

// fakeHold is the limit of a fake instance's slots.
const fakeHold = 2 * archive.SegmentSize

// fakeCommit is a record of the WAL, with the data of the shop after it.
type fakeCommit struct {
	second int64
	end    archive.LSN
	data   string
	exists bool
}

// fakeInstance is a server's PostgreSQL. The last bytes of each commit are a salt, and all others zeros.
type fakeInstance struct {
	server *fakeServer

	mu      sync.Mutex // guards the fields below
	state   engine.InstanceState
	commits []fakeCommit
	salt    uint64 // differs after the disk was set back
	salts   map[archive.LSN]uint64
	oldest  archive.LSN
	slots   map[string]archive.LSN
}

func (c *fakeCluster) newInstance(s *fakeServer) *fakeInstance {
	i := &fakeInstance{server: s, slots: map[string]archive.LSN{}, salts: map[archive.LSN]uint64{}, salt: 1}
	i.state = engine.InstanceState{Version: 17, System: uint64(c.now.Unix())<<32 | uint64(len(c.instances)), Started: c.now,
		End: archive.SegmentSize + 100, SlotLimitMiB: -1}
	c.instances = append(c.instances, i)
	return i
}

func (c *fakeCluster) openServer(node string) copies.Store {
	if !c.isUp(node) {
		down := new(copiestest.Store)
		down.IsDown.Store(true)
		return down
	}
	return liveStore{c, node, &c.servers[node].store}
}

// liveStore fails from the moment that its server is down or replaced.
type liveStore struct {
	cluster *fakeCluster
	node    string
	*copiestest.Store
}

func (s liveStore) Put(ctx context.Context, object string, size uint64, write func(context.Context, io.Writer) error) error {
	if !s.cluster.isUp(s.node) {
		return copiestest.ErrDown
	}
	return s.Store.Put(ctx, object, size, write)
}

func (s *fakeServer) OpenInstance() engine.Instance { return s.instance }

// findName returns the name of the shop's database, which stays for life.
func (c *fakeCluster) findName() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.name == "" {
		r, _ := databaseRecord(sealed.Store{Keys: c.keys}, shopID()).Load(c.State()) // empty until it is prepared
		c.name = r.Name
	}
	return c.name
}

func (i *fakeInstance) readData() (data string, exists bool) {
	i.server.cluster.mu.Lock()
	defer i.server.cluster.mu.Unlock()
	data, exists = i.server.data[""]
	return data, exists
}

func (i *fakeInstance) Inspect(context.Context) (engine.InstanceState, error) {
	_, exists := i.readData()
	name := i.server.cluster.findName()
	i.mu.Lock()
	defer i.mu.Unlock()
	state := i.state
	state.Slots = slices.Collect(maps.Keys(i.slots))
	if exists {
		state.Databases = []string{name}
	}
	return state, nil
}

// commit appends that many bytes.
func (i *fakeInstance) commit(bytes archive.LSN) fakeCommit {
	c := fakeCommit{second: i.server.cluster.now.Unix()}
	c.data, c.exists = i.readData()
	i.mu.Lock()
	defer i.mu.Unlock()
	i.state.End += bytes
	c.end, i.salts[i.state.End] = i.state.End, i.salt
	i.commits = append(i.commits, c)
	return c
}

func (i *fakeInstance) Mark(context.Context) (int64, archive.LSN, error) {
	c := i.commit(64)
	return c.second, c.end, nil
}

// checkpoint recycles the WAL that no slot holds, and gives up a slot that holds too much.
func (i *fakeInstance) checkpoint() {
	i.mu.Lock()
	defer i.mu.Unlock()
	maps.DeleteFunc(i.slots, func(_ string, from archive.LSN) bool { return i.state.End-from > fakeHold })
	i.oldest = max(i.oldest, slices.Min(append(slices.Collect(maps.Values(i.slots)), i.state.End)).SegmentStart())
}

func (i *fakeInstance) ReadWAL(_ context.Context, _ archive.History, start, end archive.LSN) ([]byte, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if start < i.oldest {
		return nil, engine.ErrRecycled
	}
	data := make([]byte, end-start)
	for _, c := range slices.Backward(i.commits) {
		if c.end < start+8 {
			break
		}
		if c.end <= end {
			binary.BigEndian.PutUint64(data[c.end-start-8:], i.salts[c.end])
		}
	}
	return data, nil
}

// WriteBase begins a new segment, as PostgreSQL does.
func (i *fakeInstance) WriteBase(_ context.Context, state engine.InstanceState, to io.Writer) error {
	i.commit(state.End.SegmentStart() + archive.SegmentSize + 64 - state.End)
	_, err := io.WriteString(to, "base")
	return err
}

func (i *fakeInstance) Hold(_ context.Context, slot string, from archive.LSN, limitMiB uint64) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if limitMiB > 0 {
		i.state.SlotLimitMiB = int64(limitMiB)
	}
	if i.state.SlotLimitMiB < 0 {
		i.server.cluster.t.Error("a slot has no limit")
	}
	if i.slots[slot] == 0 {
		i.slots[slot] = i.state.End.SegmentStart()
	}
	i.slots[slot] = max(i.slots[slot], from)
	return nil
}

func (i *fakeInstance) Release(_ context.Context, slot string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	delete(i.slots, slot)
	return nil
}

// DumpMoment fails as PostgreSQL would: without an object, at a hole in the WAL, or if the WAL ends before the goal.
func (s *fakeServer) DumpMoment(ctx context.Context, r engine.Recovery, _ api.DatabaseResult, to io.Writer) error {
	err := r.Unpack(ctx, r.Base.Place, r.Base.TarName(), io.Discard)
	end := r.Base.Start
	for _, p := range r.Pieces {
		if p.Start > end {
			return fmt.Errorf("the WAL has a hole at %s", end)
		}
		end = p.End
		err = errors.Join(err, r.Get(ctx, copies.Object{Place: p.Place, Name: r.ID.Folder() + p.Name()}, io.Discard))
	}
	if err != nil {
		return err
	}
	var last fakeCommit
	isReached := false
	for _, c := range s.cluster.instances[uint32(r.ID.System)].commits {
		if c.end < r.Base.End || c.end > end {
			continue
		}
		isReached = isReached || c.second >= r.Goal
		if c.second > r.Goal {
			break
		}
		last = c
	}
	if !isReached || !last.exists {
		return errors.New("the recovery has not reached the database")
	}
	_, err = io.WriteString(to, "moment\n"+last.data)
	return err
}

// runArchivers lets each server that is up do what its loops do in some seconds.
func (c *fakeCluster) runArchivers(seconds int) {
	for end := c.now.Add(time.Duration(seconds) * time.Second); c.now.Before(end); {
		c.now = c.now.Add(pieceInterval)
		for _, node := range c.listUp() {
			for _, s := range c.servers[node].instances.archiver.streams {
				s.ship(c.t.Context(), false)
				s.renewBase(c.t.Context())
			}
			c.servers[node].instances.archiver.findGaps(c.t.Context())
		}
	}
}

// readMoment returns the shop's data at a moment.
func (c *fakeCluster) readMoment(at time.Time) (string, error) {
	dump, err := c.run(api.DatabaseDump, api.DatabaseRequest{Copy: api.ArchiveCopy, At: at}, "")
	return extractData(dump), err
}
