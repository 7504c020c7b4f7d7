package supervisor

import (
	"encoding/json"
	"os"
	"time"

	"meshnode/node/host/rights"
	"meshnode/node/supervisor/nodeipc"
	"meshnode/node/supervisor/serves"
)

// recordStore holds what outlives the node's process. Outside of tests it is the keeper.
type recordStore interface {
	Hold(name string, meta json.RawMessage, fds ...int) error
	Update(name string, meta json.RawMessage) error
	Drop(name string) error
}

// keptAs is the name under which the keeper keeps what belongs to a worker.
func keptAs(worker string) string { return keptWorkers + worker }

const keptWorkers = "worker/"

// workerRecord is what the keeper knows of a worker: all that the node's successor needs to go on with it.
type workerRecord struct {
	Spec     Spec      `json:"spec"`
	ID       string    `json:"id"`
	Slot     int       `json:"slot"`
	Number   int       `json:"number"`
	Run      string    `json:"run"`
	Addr     string    `json:"addr,omitempty"`
	Started  time.Time `json:"started"`
	Restarts int       `json:"restarts,omitempty"`
	Finished uint64    `json:"finished,omitempty"` // as in Status

	Opened    time.Duration `json:"opened,omitempty"` // how long it took to listen; 0 = it never did
	Up        bool          `json:"up,omitempty"`
	Ready     bool          `json:"ready,omitempty"`   // it was taken into the routing
	Reports   bool          `json:"reports,omitempty"` // it reports its load
	Retiring  bool          `json:"retiring,omitempty"`
	Replacing uint64        `json:"replacing,omitempty"` // as in Status, when it was retired
	Asked     bool          `json:"asked,omitempty"`     // it was told to end
	TimedOut  bool          `json:"timed_out,omitempty"`

	Denied  []nodeipc.Query `json:"denied,omitempty"`  // ports that another program held when it asked for them
	Serving *serves.State   `json:"serving,omitempty"` // nil unless its serves check lets it have connections
	Listens []nodeipc.Query `json:"listens,omitempty"`
	User    int             `json:"user"`
	Lines   [2][]byte       `json:"lines"` // the beginnings of lines of output whose ends were not read
	// Root is what is to be known of the channel that the started process inherited, where it was handed over in good order. Processes
	// below it come back by themselves.
	Root *nodeipc.Remains `json:"root,omitempty"`
}

// clientPorts are the TCP ports on which a Node.js worker listens.
func (r workerRecord) clientPorts() (ports []uint16) {
	for _, q := range r.Listens {
		if !q.UDP() && q.Port > 0 {
			ports = append(ports, uint16(q.Port))
		}
	}
	return ports
}

// rights returns the worker's file permissions. For a deleted account it uses the numeric ID.
func (r workerRecord) rights() *rights.User {
	if r.User == os.Getuid() {
		return nil
	}
	if user, err := Rights(r.Spec.Account); err == nil && user != nil && int(user.UID) == r.User {
		return user
	}
	return &rights.User{UID: uint32(r.User), GID: uint32(r.User)}
}

// record must not be changed.
func (p *workerProcess) record() *workerRecord { return p.stored.Load() }

// note changes the record, also the keeper's.
func (p *workerProcess) note(change func(*workerRecord)) {
	p.storing.Lock()
	defer p.storing.Unlock()
	r := *p.record()
	change(&r)
	p.stored.Store(&r)
	if raw, err := json.Marshal(r); err == nil && p.PID != 0 {
		_ = p.sup.records.Update(keptAs(p.ID), raw) // a keeper that is gone takes this process with it
	}
}
