package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"strings"

	"meshnode/cmd/meshnode/restore"
	"meshnode/node/portable/api"
)

// openSnapshot opens a file with the keys, or else by the node. client may be nil.
func openSnapshot(ctx context.Context, client *api.Client, path string, keys ...string) (*restore.Snapshot, error) {
	snapshot, err := restore.OpenSnapshot(ctx, path, restore.Keys{Texts: keys, Client: client})
	if errors.Is(err, restore.ErrOtherKey) {
		return nil, otherKeyError(path)
	}
	return snapshot, err
}

func otherKeyError(path string) error {
	return api.Errorf(api.CodeConflict, "give the cluster key that it was saved with: -key-file FILE",
		"%s is encrypted, and no key at hand opens it", path)
}

func isBucketURL(source string) bool { return strings.Contains(source, "://") }

// openSource opens a file, or the snapshot of a backup in a bucket. It notes in s.offSite which backup and which key that took.
func (s *snapshotFlags) openSource(ctx context.Context, c *console, client *api.Client, source string) (*restore.Snapshot, error) {
	if !isBucketURL(source) {
		return openSnapshot(ctx, client, c.path(source), s.offSite.FormerKey)
	}
	file, err := os.CreateTemp("", "meshnode-*.snap")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name()) // the open snapshot stays readable
	defer file.Close()
	s.offSite.Bucket = source
	s.databases.Client, s.databases.Progress = client, progressWriter{c}
	fetched, err := s.databases.Run(ctx, api.BucketFetch, s.offSite, nil, file)
	if err != nil {
		return nil, err
	}
	s.offSite.Copy, s.lastSetTime = fetched.Name, fetched.Moment
	s.offSite.FormerKey = cmp.Or(fetched.FormerKey, s.offSite.FormerKey)
	snapshot, err := openSnapshot(ctx, nil, file.Name())
	if err != nil {
		return nil, err
	}
	snapshot.Arguments = "-backup " + fetched.Name + " URL" // the URL has a secret
	return snapshot, nil
}

// openToRead is openSource for the actions that change nothing. They ask a node only if no key on this machine opens the file.
func (s *snapshotFlags) openToRead(ctx context.Context, c *console, source string) (snapshot *restore.Snapshot, err error) {
	if !isBucketURL(source) {
		keys := append([]string{s.offSite.FormerKey}, c.places.contexts.ListKeys()...)
		snapshot, err = restore.OpenSnapshot(ctx, c.path(source), restore.Keys{Texts: keys})
		if !errors.Is(err, restore.ErrOtherKey) {
			return snapshot, err
		}
	}
	isNodeAsked := isBucketURL(source)
	err = s.with(c, func(client *api.Client) error {
		if !isNodeAsked {
			_, err = api.Ask(ctx, client, api.OpWhoAmI, api.None{})
			if err != nil {
				return err
			}
			isNodeAsked = true
		}
		snapshot, err = s.openSource(ctx, c, client, source)
		return err
	})
	if err != nil && !isNodeAsked { // the key is the shorter way than a running cluster
		return nil, otherKeyError(c.path(source))
	}
	return snapshot, err
}

// decrypt writes a snapshot's tar archive to standard output.
func (s *snapshotFlags) decrypt(ctx context.Context, c *console, source string) error {
	if s.json || c.width > 0 {
		return usagef("decrypt writes a tar archive; leave out -json, and add a pipe, like: | tar -tf -")
	}
	snapshot, err := s.openToRead(ctx, c, source)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	_, err = io.Copy(c.out, snapshot.Reader())
	return err
}
