package databases

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"

	"meshnode/node/databases/bucket"
	"meshnode/node/portable/api"
)

func readIndex(ctx context.Context, b objectStore, set string) (index setIndex, _ error) {
	var text bytes.Buffer
	_, err := b.Get(ctx, set+indexObject, &text)
	if err != nil {
		return index, err
	}
	err = json.Unmarshal(text.Bytes(), &index)
	return index, err
}

// findFormerKeys returns the keys in the newest index that the known keys open, if there is one.
func (m *backups) findFormerKeys(ctx context.Context, b objectStore) []string {
	objects, _ := b.List(ctx, api.SetPrefix) // the caller's own request reports an unreachable bucket
	for _, object := range slices.Backward(slices.Sorted(slices.Values(objects))) {
		set, isIndex := strings.CutSuffix(object, indexObject)
		if !isIndex {
			continue
		}
		index, err := readIndex(ctx, b, set)
		if !errors.Is(err, bucket.ErrOtherKey) {
			return index.Keys
		}
	}
	return nil
}

// openWithAllKeys is openBucket for reading older sets.
func (m *backups) openWithAllKeys(ctx context.Context, j job) (objectStore, error) {
	b, err := m.openBucket(j)
	if err != nil {
		return nil, err
	}
	return m.openBucket(j, m.findFormerKeys(ctx, b)...)
}

// readObject returns the key that has opened the object.
func (m *backups) readObject(ctx context.Context, j job, object string, to io.Writer) (key string, _ error) {
	b, err := m.openWithAllKeys(ctx, j)
	if err != nil {
		return "", err
	}
	return b.Get(ctx, object, to)
}

// readFromSet writes a project's dump in the set j.Copy, also if its database has been deleted since. j.Copy may name the object too.
func (m *backups) readFromSet(ctx context.Context, j job, r record, to io.Writer) error {
	b, err := m.openWithAllKeys(ctx, j)
	if err != nil {
		return err
	}
	objects, err := b.List(ctx, j.Copy)
	if err != nil {
		return err
	}
	object := api.FormatDumpObject(j.Copy, r.Name) // older versions wrote no index
	if slices.Contains(objects, j.Copy) {
		object = j.Copy
	} else if slices.Contains(objects, j.Copy+indexObject) {
		index, err := readIndex(ctx, b, j.Copy)
		if err != nil {
			return err
		}
		for _, dump := range index.Dumps {
			if dump.DatabaseID == r.DatabaseID {
				object = dump.Object
			}
		}
	}
	if !slices.Contains(objects, object) {
		return api.Errorf(api.CodeNotFound, "see: meshnode db list -off-site", "the bucket has no dump of %s in %s", r.App, j.Copy)
	}
	_, err = b.Get(ctx, object, to)
	return err
}

func (m *backups) listBucket(ctx context.Context, j job) (result api.DatabaseResult, _ error) {
	b, err := m.openBucket(j)
	if err != nil {
		return result, err
	}
	objects, err := b.List(ctx, api.SetPrefix)
	complete, incomplete := listSets(objects, "", m.now())
	for i, set := range slices.Concat(complete, incomplete) {
		result.Sets = append(result.Sets, api.BackupSet{Name: set.Name, Time: set.Time, IsComplete: i < len(complete)})
	}
	slices.SortFunc(result.Sets, func(a, b api.BackupSet) int { return b.Time.Compare(a.Time) })
	return result, err
}

// fetchSnapshot writes the snapshot of the set j.Copy, or else of the newest complete one, whose name it returns.
func (m *backups) fetchSnapshot(ctx context.Context, j job) (result api.DatabaseResult, err error) {
	b, err := m.openBucket(j)
	if err != nil {
		return result, err
	}
	objects, err := b.List(ctx, api.SetPrefix)
	if err != nil {
		return result, err
	}
	complete, incomplete := listSets(objects, "", m.now())
	rivals := listRivals(complete, incomplete, m.now())
	if j.Copy == "" && len(rivals) > 1 {
		return result, rivalsError(rivals, m.config.State().ID)
	}
	result.Name = cmp.Or(j.Copy, findFirst(complete).Name)
	var usable []string
	for _, set := range slices.Concat(complete, incomplete) {
		if slices.Contains(objects, set.Name+snapshotObject) {
			usable = append(usable, set.Name)
		}
	}
	newer := findFirst(incomplete)
	switch {
	case len(usable) == 0:
		return result, api.Errorf(api.CodeNotFound, "give the same folder as in backup_bucket", "the bucket has no backup")
	case !slices.Contains(usable, result.Name):
		return result, api.Errorf(api.CodeNotFound, "give -backup one of "+strings.Join(usable, ", "),
			"the bucket has no complete backup %s", j.Copy)
	case j.Copy == "" && slices.Contains(usable, newer.Name) && newer.Name > result.Name:
		j.report("warning: a newer backup is incomplete; to take what it has: -backup %s", newer.Name)
	}
	isSuperseded := slices.ContainsFunc(complete, func(set api.DatabaseCopy) bool {
		return findCluster(set.Name) == findCluster(result.Name) && set.Name > result.Name
	})
	if !isSuperseded {
		set, _ := findCopy(slices.Concat(complete, incomplete), result.Name)
		result.Moment = set.Time
	}
	j.report("fetching the backup %s", result.Name)
	key, err := m.readObject(ctx, j, result.Name+snapshotObject, io.MultiWriter(j.Out, j.newProgress("fetching")))
	if key != m.opts.Keys.Text() {
		result.FormerKey = key
	}
	return result, err
}
