package databases

import (
	"cmp"
	"context"
	"io"
	"strings"

	"meshnode/node/copies"
	"meshnode/node/portable/api"
)

// bucketFolder is a cluster's folder for copies. Its name keeps it apart from the sets.
type bucketFolder struct {
	objectStore
	folder string
}

func newBucketFolder(b objectStore, cluster string) bucketFolder {
	return bucketFolder{b, "copies-" + cluster + "/"}
}

func (b bucketFolder) Put(ctx context.Context, object string, size uint64, write func(context.Context, io.Writer) error) error {
	return b.objectStore.Put(ctx, b.folder+object, size, write)
}

func (b bucketFolder) Get(ctx context.Context, object string, to io.Writer) error {
	_, err := b.objectStore.Get(ctx, b.folder+object, to)
	return err
}

func (b bucketFolder) List(ctx context.Context, folder string) ([]string, error) {
	objects, err := b.objectStore.List(ctx, b.folder+folder)
	for i, object := range objects {
		objects[i] = strings.TrimPrefix(object, b.folder)
	}
	return objects, err
}

func (b bucketFolder) Remove(ctx context.Context, object string) error {
	return b.objectStore.Remove(ctx, b.folder+object)
}

func (bucketFolder) CheckRoom(context.Context) copies.Room { return copies.Room{} }

func (m *backups) hasBucket() bool {
	site, _ := m.loadOffSite() // status reports an unreadable one
	return site.URL != ""
}

// nameBucketLogin changes when an open bucket must be opened again.
func (m *backups) nameBucketLogin() string {
	site, _ := m.loadOffSite() // status reports an unreadable one
	return site.URL + m.hashKey()
}

// openOwnFolder returns nil if the cluster has no bucket.
func (m *backups) openOwnFolder(context.Context) (copies.Store, error) {
	if !m.hasBucket() {
		return nil, nil //nolint:nilnil // as copies.Places asks
	}
	b, err := m.openBucket(job{})
	if err != nil {
		return nil, err
	}
	return newBucketFolder(b, m.config.State().ID), nil
}

// openPlaces returns the places with the bucket that an operator names, or with another cluster's folder in it.
func (m *backups) openPlaces(access api.BucketAccess) copies.Places {
	places := m.places
	isOwn := access.Cluster == "" || access.Cluster == m.config.State().ID
	if isOwn && access.URL+access.FormerKey == "" {
		return places
	}
	if access.URL == "" && !m.hasBucket() {
		return places
	}
	places.OpenBucket = func(ctx context.Context) (copies.Store, error) {
		b, err := m.openWithAllKeys(ctx, job{DatabaseRequest: api.DatabaseRequest{Bucket: access.URL, FormerKey: access.FormerKey}})
		if err != nil {
			return nil, err
		}
		return newBucketFolder(b, cmp.Or(access.Cluster, m.config.State().ID)), nil
	}
	return places
}
