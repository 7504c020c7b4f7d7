package databases

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// source writes one dump.
type source = func(context.Context, io.Writer) error

func findCopy(copies []api.DatabaseCopy, name string) (api.DatabaseCopy, bool) {
	for _, c := range copies {
		if c.Name == name {
			return c, true
		}
	}
	return api.DatabaseCopy{}, false
}

func (m *backups) sourceAt(node string, action peerAction, j job) source {
	return func(ctx context.Context, to io.Writer) error {
		return m.runAt(ctx, node, action, j.withStreams(nil, to))
	}
}

func withChecksum(backup api.DatabaseCopy, read source) source {
	return func(ctx context.Context, to io.Writer) error {
		sum := sha256.New()
		err := read(ctx, io.MultiWriter(to, sum))
		if err == nil && fmt.Sprintf("%x", sum.Sum(nil)) != backup.SHA256 {
			return fmt.Errorf("the backup %s is damaged; for an earlier one, see: meshnode db list", backup.Name)
		}
		return err
	}
}

func (m *backups) dumpHere(ctx context.Context, j job, r record) error {
	if j.Copy == "" && !m.isHere(r) { // what is here may be empty, or outdated
		return api.Errorf(api.CodeConflict, "see: meshnode db list", "%s has no data on %s", r.App, m.self)
	}
	return m.open(r).Dump(ctx, j.Copy, j.Out)
}

// listSources returns the places that have j.Copy, nearest first. Without a name, the dump is the job's input.
func (m *backups) listSources(j job, r record) (sources []source, _ error) {
	former, isFormer := findCopy(r.Former, j.Copy)
	backup, isBackup := findCopy(r.ListBackups(), j.Copy)
	switch {
	case j.Copy == "":
		return []source{j.copyInput}, nil
	case j.Copy == api.ArchiveCopy:
		subject, err := m.findSubject(j)
		return []source{m.sourceOfMoment(j, subject)}, err
	case isFormer:
		return []source{m.sourceAt(former.Node, peerDump, j)}, nil
	case strings.HasPrefix(j.Copy, api.SetPrefix):
		return []source{func(ctx context.Context, to io.Writer) error { return m.readFromSet(ctx, j, r, to) }}, nil
	case !isBackup:
		return nil, api.Errorf(api.CodeNotFound, "see: meshnode db list", "%s has no backup %q", r.App, j.Copy)
	}
	for _, node := range backup.ListNodes() {
		read := withChecksum(backup, m.sourceAt(node, peerRead, j))
		if node == m.self {
			sources = slices.Insert(sources, 0, read)
		} else if m.servers.isUp(node) {
			sources = append(sources, read)
		}
	}
	_, err := m.openBucket(j)
	if err == nil && backup.OffSite != "" {
		sources = append(sources, withChecksum(backup, func(ctx context.Context, to io.Writer) error {
			_, err := m.readObject(ctx, j, backup.OffSite, to)
			return err
		}))
	}
	if len(sources) == 0 {
		return nil, api.Errorf(api.CodeUnavailable, "start that server, or restore another backup or a file",
			"the backup %s is on %s, which is down", backup.Name, strings.Join(backup.ListNodes(), " and "))
	}
	return sources, nil
}

// readFirst turns to the next source as long as none has written anything.
func readFirst(sources []source) source {
	return func(ctx context.Context, to io.Writer) (err error) {
		counter := newJob(spec.DatabaseID{}, io.Discard).newProgress("")
		for _, read := range sources {
			err = read(ctx, io.MultiWriter(counter, to))
			if err == nil || counter.bytes > 0 {
				break
			}
		}
		return err
	}
}

func (m *backups) dump(ctx context.Context, j job, r record) error {
	to := io.MultiWriter(j.Out, j.newProgress("dumping "+r.App))
	if j.Copy == "" {
		return m.sourceAt(r.Node, peerDump, j)(ctx, to)
	}
	sources, err := m.listSources(j, r)
	if err != nil {
		return err
	}
	return readFirst(sources)(ctx, to)
}
