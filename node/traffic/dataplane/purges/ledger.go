package purges

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer/web/cache"
	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/store/wholefile"
)

const (
	secretName = "secret"
	// keepDeleted allows for a server whose configuration does not have a new app yet.
	keepDeleted = 24 * time.Hour
)

// Options configures Open.
type Options struct {
	Folder string
	Node   string
	// Peers returns the other members that are up. It is false before this server knows them.
	Peers func() ([]mesh.Member, bool)
	// Ask sends api.OpSharePurges to a peer.
	Ask     func(context.Context, mesh.Member, api.Purges) (api.Purges, error)
	Timeout func() time.Duration // for a peer's response
	HasApp  func(name string) bool
	Logger  hclog.Logger
}

// Ledger has this server's purges of all apps. It needs Run and Close.
type Ledger struct {
	opts   Options
	secret []byte
	server *http.Server // for workers; nil without a socket
	wake   chan struct{}
	tables sync.Map // by app: *Table
	stall  stallWatch
	queue  queue

	purges, overflows, failures atomic.Uint64

	mu      sync.Mutex // guards all below, and is held to change a table
	version int64
	// isClosed keeps a late response from writing to the files of the next node.
	isClosed bool
	peers    map[string]*peer // by name
}

// Stats are a ledger's counters.
type Stats struct{ Purges, Overflows, Failures uint64 }

// Open reads the purges that this server has had. On a full disk it still returns a ledger.
func Open(opts Options) *Ledger {
	l := &Ledger{opts: opts, wake: make(chan struct{}, 1), peers: make(map[string]*peer)}
	l.stall.init()
	l.queue.wake = make(chan struct{}, 1)
	err := l.openFolder()
	if err == nil {
		err = l.listen()
	}
	if err != nil {
		opts.Logger.Warn("new Next.js workers will not share their revalidations", "err", err)
	}
	return l
}

func (l *Ledger) openFolder() error {
	err := os.MkdirAll(l.opts.Folder, 0o711)
	if err != nil {
		return err
	}
	err = os.Chmod(l.opts.Folder, 0o711) // workers may open a file whose name they know, whatever the umask
	if err != nil {
		return err
	}
	secretFile := filepath.Join(l.opts.Folder, secretName)
	l.secret, err = os.ReadFile(secretFile)
	if errors.Is(err, fs.ErrNotExist) {
		l.secret = []byte(rand.Text())
		err = wholefile.Write(secretFile, l.secret, 0o600)
	}
	if err != nil {
		return err
	}
	wholefile.Sweep(l.opts.Folder)
	entries, err := os.ReadDir(l.opts.Folder)
	for _, entry := range entries {
		if entry.Type().IsRegular() && entry.Name() != secretName {
			err = errors.Join(err, l.loadTable(entry.Name()))
		}
	}
	return err
}

func (l *Ledger) loadTable(token string) error {
	text, err := os.ReadFile(filepath.Join(l.opts.Folder, token))
	if err != nil {
		return err
	}
	var app string
	head, records, _ := bytes.Cut(text, []byte{'\n'})
	_, _ = fmt.Sscanf(string(head)+"\n", headFormat, &app) // another file has no name that fits its token
	if l.findToken(app) == token {
		table := l.Table(app)
		table.load(records)
		l.version = max(l.version, table.Version())
	}
	return nil
}

// findToken returns the name of an app's file, which only its workers are told.
func (l *Ledger) findToken(app string) string {
	mac := hmac.New(sha256.New, l.secret)
	mac.Write([]byte(app))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// Table returns the purges of an app. It does not block.
func (l *Ledger) Table(app string) *Table {
	found, isKnown := l.tables.Load(app)
	if !isKnown {
		found, _ = l.tables.LoadOrStore(app, &Table{ledger: l, app: app, file: filepath.Join(l.opts.Folder, l.findToken(app)),
			byTag: make(map[cache.Tag]record)})
	}
	table, _ := found.(*Table)
	return table
}

func (l *Ledger) listTables() (tables []*Table) {
	l.tables.Range(func(_, value any) bool {
		if table, isTable := value.(*Table); isTable {
			tables = append(tables, table)
		}
		return true
	})
	return tables
}

// Stats returns the present figures.
func (l *Ledger) Stats() Stats { return Stats{l.purges.Load(), l.overflows.Load(), l.failures.Load()} }

// nextVersion follows the clock, so that versions also grow if a file is lost. It needs l.mu.
func (l *Ledger) nextVersion() int64 {
	l.version = max(time.Now().UnixMicro(), l.version+1)
	return l.version
}

// Purge makes purges on this server, and waits a limited time for the others. It returns those that are up and have not confirmed them.
func (l *Ledger) Purge(ctx context.Context, app string, purges []api.Purge) (behind []string, err error) {
	err = l.add(app, purges)
	return l.spread(ctx), err
}

func (l *Ledger) add(app string, purges []api.Purge) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	table := l.Table(app)
	table.stamp(purges)
	l.purges.Add(uint64(len(purges)))
	return l.mergeInto(table, purges)
}

// mergeInto needs l.mu.
func (l *Ledger) mergeInto(table *Table, purges []api.Purge) error {
	if l.isClosed {
		return net.ErrClosed
	}
	before := l.version
	err := table.merge(purges)
	if err != nil || l.version != before {
		l.Wake()
	}
	if err != nil {
		l.failures.Add(1)
		return fmt.Errorf("tell the workers of %s of a purge: %w", table.app, err)
	}
	return nil
}

// tendTables repeats failed writes, and forgets deleted apps. It reports whether a file still lacks records.
func (l *Ledger) tendTables() (isDirty bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, table := range l.listTables() {
		isDirty = l.mergeInto(table, nil) != nil || isDirty
		isOld := len(table.log) > 0 && time.Since(time.UnixMicro(table.Version())) > keepDeleted
		if isOld && !l.opts.HasApp(table.app) {
			_ = table.forget() // a file that stays is read at the next start, and forgotten again
		}
	}
	return isDirty
}

// listSince returns the oldest purges after a version, and the version up to which they are complete. It needs l.mu.
func (l *Ledger) listSince(version int64) (purges api.Purges, upTo int64) {
	type appRecord struct {
		record
		app string
	}
	var all []appRecord
	for _, table := range l.listTables() {
		for _, r := range table.listSince(version, maxBatch+1) {
			all = append(all, appRecord{r, table.app})
		}
	}
	upTo = l.version
	if len(all) > maxBatch {
		slices.SortFunc(all, func(a, b appRecord) int { return cmp.Compare(a.version, b.version) })
		all = all[:maxBatch]
		upTo = all[maxBatch-1].version
	}
	purges = api.Purges{Node: l.opts.Node, Apps: make(map[string][]api.Purge)}
	for _, r := range all {
		purges.Apps[r.app] = append(purges.Apps[r.app], r.Purge)
	}
	return purges, upTo
}
