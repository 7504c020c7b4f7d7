package purges

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"meshnode/balancer/web/cache"
	"meshnode/node/portable/api"
	"meshnode/store/wholefile"
)

// maxTags is how many tags of an app are told apart. Beyond it, the older half counts as one purge of everything.
const maxTags = 100_000

// A file has a line with the app's name, and then one for each record.
const (
	headFormat = "#%x\n"
	lineFormat = "%x %d %d %d\n"
)

// record is the last purge of a tag.
type record struct {
	api.Purge
	version int64 // says when this server has learned of it
}

// Table has the purges of one app.
type Table struct {
	ledger  *Ledger
	app     string
	file    string
	version atomic.Int64 // of its newest record

	// mu guards byTag against the event loops, which only read it. A writer also holds ledger.mu, which guards the rest.
	mu    sync.RWMutex
	byTag map[cache.Tag]record

	log      []record // by version, as in the file; it includes superseded records
	newestAt int64
	isDirty  bool // the file lacks records
}

// Version implements cache.Purges.
func (t *Table) Version() int64 { return t.version.Load() }

// HasPurged implements cache.Purges.
func (t *Table) HasPurged(tags []cache.Tag, since int64) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.ContainsFunc(tags, func(tag cache.Tag) bool {
		return t.byTag[tag].version > since || t.byTag[tag|cache.Graceful].version > since
	})
}

// CatchUp implements cache.Purges.
func (t *Table) CatchUp() <-chan struct{} { return t.ledger.catchUp() }

// Purge implements cache.Purges. It leaves the disk and the other servers to the ledger's goroutine.
func (t *Table) Purge(tag cache.Tag) { t.ledger.purgeSoon(t.app, tag) }

// load skips a line that a full disk or a power cut has broken. The other servers send it again.
func (t *Table) load(text []byte) {
	var records []record
	for line := range bytes.Lines(text) {
		var r record
		_, err := fmt.Sscanf(string(line), lineFormat, &r.Tag, &r.version, &r.At, &r.Grace)
		if err != nil || !bytes.HasSuffix(line, []byte{'\n'}) {
			t.isDirty = true
			continue
		}
		records = append(records, r)
	}
	t.log = records
	t.publish(records)
}

// stamp gives new purges a time after all known ones, whatever the clocks of their servers say.
func (t *Table) stamp(purges []api.Purge) {
	at := max(time.Now().UnixMicro(), t.newestAt+1)
	for i := range purges {
		purges[i].At = at
	}
}

// merge takes the purges that are new here. One with an earlier time than the known one was made beside it, so it counts too.
func (t *Table) merge(purges []api.Purge) error {
	var added []record
	floor := t.byTag[cache.EverythingTag()].At
	for _, p := range purges {
		known := t.byTag[cache.Tag(p.Tag)]
		if p.At == known.At || p.At <= floor {
			continue
		}
		if p.At < known.At {
			p = known.Purge
		}
		added = append(added, record{p, t.ledger.nextVersion()})
	}
	t.log = append(t.log, added...)
	// Workers must know first, or the store could take an old page for a new one.
	err := t.save(added)
	t.publish(added)
	if len(t.byTag) > maxTags || len(t.log) > 2*len(t.byTag)+1000 {
		err = t.compact()
	}
	return err
}

func (t *Table) publish(records []record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range records {
		t.byTag[cache.Tag(r.Tag)] = r
		t.newestAt = max(t.newestAt, r.At)
		t.version.Store(max(t.version.Load(), r.version))
	}
}

func format(records []record) (text []byte) {
	for _, r := range records {
		text = fmt.Appendf(text, lineFormat, r.Tag, r.version, r.At, r.Grace)
	}
	return text
}

// save does not wait for the disk. What a power cut takes, the other servers send again.
func (t *Table) save(added []record) error {
	if t.isDirty {
		return t.rewrite()
	}
	if len(added) == 0 {
		return nil
	}
	f, err := os.OpenFile(t.file, os.O_WRONLY|os.O_APPEND, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return t.rewrite()
	}
	if err == nil {
		_, err = f.Write(format(added))
		err = errors.Join(err, f.Close())
	}
	t.isDirty = err != nil
	return err
}

func (t *Table) rewrite() error {
	const mode = 0o644 // its name is the secret
	err := wholefile.Write(t.file, append(fmt.Appendf(nil, headFormat, t.app), format(t.log)...), mode)
	if err == nil {
		err = os.Chmod(t.file, mode) // whatever the umask
	}
	t.isDirty = err != nil
	return err
}

func (t *Table) compact() error {
	kept := slices.Collect(maps.Values(t.byTag))
	if len(kept) > maxTags {
		kept = foldOldest(kept)
		t.ledger.overflows.Add(1)
	}
	slices.SortFunc(kept, func(a, b record) int { return cmp.Compare(a.version, b.version) })
	byTag := make(map[cache.Tag]record, len(kept))
	for _, r := range kept {
		byTag[cache.Tag(r.Tag)] = r
	}
	t.log = kept
	t.mu.Lock()
	t.byTag = byTag
	t.mu.Unlock()
	return t.rewrite()
}

// foldOldest replaces the older half by a purge of everything that is as new as the newest of them.
func foldOldest(records []record) []record {
	slices.SortFunc(records, func(a, b record) int { return cmp.Compare(a.At, b.At) })
	all := record{Purge: api.Purge{Tag: uint64(cache.EverythingTag())}}
	var kept []record
	for i, r := range records {
		if i >= len(records)/2 && r.Tag != all.Tag {
			kept = append(kept, r)
			continue
		}
		all.At, all.version = max(all.At, r.At), max(all.version, r.version)
	}
	return append(kept, all)
}

// listSince returns up to limit records that are newer than a version, the oldest first.
func (t *Table) listSince(version int64, limit int) (records []record) {
	from, _ := slices.BinarySearchFunc(t.log, version+1, func(r record, v int64) int { return cmp.Compare(r.version, v) })
	for _, r := range t.log[from:] {
		if len(records) == limit {
			break
		}
		if t.byTag[cache.Tag(r.Tag)].version == r.version {
			records = append(records, r)
		}
	}
	return records
}

// forget frees the table of an app that is gone. The table stays in use if the name returns.
func (t *Table) forget() error {
	t.mu.Lock()
	t.byTag = make(map[cache.Tag]record)
	t.mu.Unlock()
	t.log = nil
	return os.Remove(t.file)
}
