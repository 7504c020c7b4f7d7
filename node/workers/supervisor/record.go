package supervisor

import (
	"encoding/json"
	"os"
	"time"

	"meshnode/node/host/rights"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/node/workers/supervisor/serves"
)

// recordStore holds state that survives a node restart. Outside of tests it is the keeper, the parent process of node and workers.
type recordStore interface {
	Hold(name string, meta json.RawMessage, fds ...int) error
	Update(name string, meta json.RawMessage) error
	Drop(name string) error
}

func workerRecordKey(worker string) string { return workerKeyPrefix + worker }

const workerKeyPrefix = "worker/"

// workerRecord holds everything that the next node process needs to adopt a running worker.
type workerRecord struct {
	Spec     Spec      `json:"spec"`
	ID       string    `json:"id"`
	Slot     int       `json:"slot"`   // index among the app's workers
	Number   int       `json:"number"` // counts the worker starts on this node
	Marker   string    `json:"run"`    // environment value that identifies the worker's processes
	Addr     string    `json:"addr,omitempty"`
	Started  time.Time `json:"started"`
	Restarts int       `json:"restarts,omitempty"`
	Finished uint64    `json:"finished,omitempty"` // last replaced release whose job had completed; 0 = none

	InstanceOffset int `json:"instance_offset,omitempty"` // NODE_APP_INSTANCE minus Slot

	TimeToListen time.Duration `json:"opened,omitempty"` // 0 = never listened
	Up           bool          `json:"up,omitempty"`     // has started, so health checks may run
	Ready        bool          `json:"ready,omitempty"`  // has been given connections
	ReportsLoad  bool          `json:"reports,omitempty"`
	Retiring     bool          `json:"retiring,omitempty"`  // draining or stopping
	Replacing    uint64        `json:"replacing,omitempty"` // the release that replaces a retiring worker; 0 = none
	StopSent     bool          `json:"asked,omitempty"`
	Lacks        string        `json:"lacks,omitempty"` // what its Node.js lacks for the preload
	TimedOut     bool          `json:"timed_out,omitempty"`

	Denied       []nodeipc.Query `json:"denied,omitempty"`  // listen requests for ports that another program held
	Serving      *serves.State   `json:"serving,omitempty"` // set while a standby check (such as "is primary") allows connections
	Listens      []nodeipc.Query `json:"listens,omitempty"`
	User         int             `json:"user"`  // UID
	PartialLines [2][]byte       `json:"lines"` // unterminated output on stdout and stderr
	// Root is the state of the main process's IPC channel after a clean handover. Child processes reconnect by themselves.
	Root *nodeipc.Remains `json:"root,omitempty"`
}

func (r workerRecord) clientPorts() (ports []uint16) {
	for _, q := range r.Listens {
		if !q.UDP() && q.Port > 0 {
			ports = append(ports, uint16(q.Port))
		}
	}
	return ports
}

// fileRights returns the worker's file permissions. For a deleted account it uses the numeric ID.
func (r workerRecord) fileRights() *rights.User {
	if r.User == os.Getuid() {
		return nil
	}
	if user, err := LookupRights(r.Spec.Account); err == nil && user != nil && int(user.UID) == r.User {
		return user
	}
	return &rights.User{UID: uint32(r.User), GID: uint32(r.User)}
}

// loadRecord returns the current record, which the caller must not modify.
func (p *workerProcess) loadRecord() *workerRecord { return p.rec.Load() }

func (p *workerProcess) updateRecord(change func(*workerRecord)) {
	p.recMu.Lock()
	defer p.recMu.Unlock()
	r := *p.loadRecord()
	change(&r)
	p.rec.Store(&r)
	if raw, err := json.Marshal(r); err == nil && p.PID != 0 {
		_ = p.sup.records.Update(workerRecordKey(p.ID), raw) // if the keeper is gone, the node dies too
	}
}
