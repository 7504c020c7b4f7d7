package databases

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// A set is the folder meshnode-TIME-CLUSTER with these objects, and a dump of each database.
const (
	indexObject    = "/index.age"
	snapshotObject = "/snapshot.age"
	completeObject = "/complete"
)

// offSite is the stored JSON of the bucket.
type offSite struct {
	URL      string    `json:"url"`
	Uploaded time.Time `json:"uploaded"` // the last set with a snapshot, or else when the bucket was set
	KeyHash  string    `json:"key_hash"` // of the cluster key at that time
	Problem  string    `json:"problem,omitempty"`
	Keys     []string  `json:"keys,omitempty"` // the cluster keys that have encrypted sets, newest first
}

func (m *backups) loadOffSite() (offSite, error) {
	return m.bucketRecord().Load(m.config.State())
}

func (m *backups) hashKey() string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(m.opts.Keys.Text())))
}

// setIndex is the stored JSON that says what a set has.
type setIndex struct {
	Dumps []indexedDump `json:"dumps"`
	Keys  []string      `json:"keys"` // so that the newest key opens all older sets too
}

type indexedDump struct {
	spec.DatabaseID
	Object   string    `json:"object"`
	Time     time.Time `json:"time"`
	Unproven string    `json:"unproven,omitempty"` // the reason
}

const maxKeys = 50

func mergeKeys(lists ...[]string) (keys []string) {
	for _, key := range slices.Concat(lists...) {
		if key != "" && len(keys) < maxKeys && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

func (m *backups) openBucket(j job, moreKeys ...string) (objectStore, error) {
	site, err := m.loadOffSite()
	if err != nil {
		return nil, err
	}
	if j.Bucket == "" && site.URL == "" {
		return nil, api.Errorf(api.CodeNotFound, "set one: meshnode set backup_bucket=URL", "the cluster has no bucket")
	}
	return m.newBucket(cmp.Or(j.Bucket, site.URL), mergeKeys([]string{m.opts.Keys.Text(), j.FormerKey}, site.Keys, moreKeys)...)
}

func writeNothing(context.Context, io.Writer) error { return nil }

// setBucket keeps the previous setting unless the new one works.
func (m *backups) setBucket(ctx context.Context, j job) (none api.DatabaseResult, err error) {
	var site offSite
	if j.Bucket != "" {
		site = offSite{URL: j.Bucket, Uploaded: m.now().UTC(), KeyHash: m.hashKey()}
		err = m.probeBucket(ctx, j)
	}
	if err != nil {
		return none, fmt.Errorf("nothing was changed: %w", err)
	}
	_, err = m.bucketRecord().Update(ctx, func(current *offSite) error {
		site.Keys = mergeKeys([]string{m.opts.Keys.Text()}, current.Keys)
		*current = site
		if j.Bucket == "" {
			*current = offSite{}
		}
		return nil
	})
	if err != nil || j.Bucket == "" {
		return none, err
	}
	b, err := m.openBucket(j)
	if err != nil {
		return none, err
	}
	_, err = m.forgetMissingObjects(ctx, b)
	return none, err
}

func (m *backups) probeBucket(ctx context.Context, j job) error {
	const probe = api.SetPrefix + "probe"
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	b, err := m.openBucket(j)
	if err != nil {
		return err
	}
	_, err = b.List(ctx, probe)
	if err != nil {
		return err
	}
	putErr := b.Put(ctx, probe, 0, writeNothing)
	_, err = b.Get(ctx, probe, io.Discard)
	return cmp.Or(putErr, err, b.Remove(ctx, probe))
}

func (m *backups) backUpOffSite(ctx context.Context, j job, site offSite) error {
	limited, cancel := context.WithTimeoutCause(ctx, backupTimeout, errBackupTimeout)
	defer cancel()
	begun, key, keyHash := m.now().UTC(), m.opts.Keys.Text(), m.hashKey()
	b, err := m.openBucket(j)
	if err != nil || m.config.State().Apps.Len() == 0 { // an empty cluster must not make the newest set
		return err
	}
	name := api.SetPrefix + begun.Format(nameFormat) + "-" + m.config.State().ID
	index := setIndex{Keys: mergeKeys([]string{key}, site.Keys, m.findFormerKeys(limited, b))}
	missing, err := m.uploadSet(limited, j, b, name, index)
	isUploaded := err == nil
	if isUploaded && len(missing) > 0 {
		err = fmt.Errorf("%s lacks %s", name, strings.Join(missing, "; "))
	}
	err = cmp.Or(err, m.pruneSets(limited, b))
	_, saveErr := m.bucketRecord().Update(ctx, func(current *offSite) error {
		if current.URL == site.URL {
			current.Problem, current.Keys = summarize(err), index.Keys
		}
		if current.URL == site.URL && isUploaded {
			current.Uploaded, current.KeyHash = begun, keyHash
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("the off-site backup has failed: %s", summarize(err))
	}
	j.report("the bucket has the backup %s", name)
	return saveErr
}

// uploadSet sends the snapshot after the dumps, so that its records name their objects. An outdated dump is better than none, but leaves
// the set incomplete.
func (m *backups) uploadSet(ctx context.Context, j job, b objectStore, name string, index setIndex) (missing []string, err error) {
	for _, r := range slices.DeleteFunc(m.listBackedUp(), record.isIncomplete) {
		last, object, isOutdated := r.findLastBackup(), api.FormatDumpObject(name, r.Name), r.isOutdated(m.now())
		err := m.uploadDump(ctx, j, b, r, object)
		if err != nil {
			missing = append(missing, r.App+": "+summarize(err))
			continue
		}
		index.Dumps = append(index.Dumps, indexedDump{r.DatabaseID, object, last.Time, last.Reason})
		if isOutdated {
			missing = append(missing, fmt.Sprintf("a new dump of %s, and has the one of %s", r.App, formatDay(last.Time)))
		}
	}
	err = b.Put(ctx, name+indexObject, 0, func(_ context.Context, to io.Writer) error { return json.NewEncoder(to).Encode(index) })
	if err != nil {
		return missing, err
	}
	err = b.Put(ctx, name+snapshotObject, 0, func(ctx context.Context, to io.Writer) error {
		gaps, err := m.opts.WriteSnapshot(ctx, io.MultiWriter(to, j.newProgress("uploading the snapshot")))
		missing = append(missing, gaps...)
		return err
	})
	if err != nil || len(missing) > 0 {
		return missing, err
	}
	return nil, b.Put(ctx, name+completeObject, 0, writeNothing)
}

func (m *backups) uploadDump(ctx context.Context, j job, b objectStore, r record, object string) error {
	last := r.findLastBackup()
	if last.Name == "" {
		return errors.New("it has no backup")
	}
	j = newJob(r.DatabaseID, j.Err).withCopy(last.Name)
	sources, err := m.listSources(j, r)
	for _, read := range sources {
		err = b.Put(ctx, object, last.Bytes, func(ctx context.Context, to io.Writer) error {
			return read(ctx, io.MultiWriter(to, j.newProgress("uploading "+r.App)))
		})
		if err == nil {
			break
		}
	}
	if err != nil {
		return err
	}
	_, err = m.updateRecord(ctx, r, func(current *record) error {
		current.editBackups(func(c *api.DatabaseCopy) {
			if c.Name == last.Name {
				c.OffSite = object
			}
		})
		return nil
	})
	return err
}

// forgetMissingObjects corrects the records after a change of the bucket, or in it. It returns the bucket's objects.
func (m *backups) forgetMissingObjects(ctx context.Context, b objectStore) ([]string, error) {
	all := m.listBackedUp() // before the list, which so has all that they name
	objects, err := b.List(ctx, api.SetPrefix)
	for _, r := range all {
		var missing []string
		r.editBackups(func(c *api.DatabaseCopy) {
			if c.OffSite != "" && !slices.Contains(objects, c.OffSite) {
				missing = append(missing, c.OffSite)
			}
		})
		if err != nil || len(missing) == 0 || r.Cluster != m.config.State().ID {
			continue
		}
		_, err = m.updateRecord(ctx, r, func(current *record) error {
			current.editBackups(func(c *api.DatabaseCopy) {
				if slices.Contains(missing, c.OffSite) {
					c.OffSite = ""
				}
			})
			return nil
		})
	}
	return objects, err
}

// pruneSets spares each set that has a backup which the servers still keep.
func (m *backups) pruneSets(ctx context.Context, b objectStore) error {
	objects, err := m.forgetMissingObjects(ctx, b)
	if err != nil {
		return err
	}
	needed := make(map[string]bool)
	for _, r := range m.listBackedUp() {
		r.editBackups(func(c *api.DatabaseCopy) { needed[path.Dir(c.OffSite)] = true })
	}
	for _, object := range listExpiredObjects(objects, m.config.State().ID, needed, m.now()) {
		err = b.Remove(ctx, object)
		if err != nil {
			return err
		}
	}
	return nil
}
