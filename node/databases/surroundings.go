package databases

import (
	"context"
	"io"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/cluster/sealed"
	"meshnode/node/copies"
	"meshnode/node/databases/engine"
	"meshnode/node/portable/api"
)

// surroundings is all that the parts reach beyond their folder, so that a test can make each call fail.
type surroundings struct {
	config     sealed.Config
	servers    serverGroup
	engines    engine.Engines
	newBucket  func(address string, keys ...string) (objectStore, error)
	openServer func(node string) copies.Store
	now        func() time.Time
}

type serverGroup interface {
	// listNames returns the permanent servers, up or down.
	listNames() []string
	isUp(node string) bool
	// ask runs an action for peers on a server, which may be this one.
	ask(ctx context.Context, node string, name peerAction, j job) (api.DatabaseResult, error)
}

// objectStore is a bucket.Bucket.
type objectStore interface {
	Put(ctx context.Context, object string, bytes uint64, write func(context.Context, io.Writer) error) error
	Get(ctx context.Context, object string, to io.Writer) (key string, err error)
	List(ctx context.Context, start string) ([]string, error)
	Remove(ctx context.Context, object string) error
}

type clusterServers struct {
	view       *cluster.View
	findAction func(peerAction) action
}

func (s *clusterServers) listNames() []string { return s.view.PermanentNames() }

func (s *clusterServers) isUp(node string) bool {
	return node == s.view.Node || s.view.Members()[node].Status.Up()
}

// ask gives up once gossip reports the server down, which is long before its stream would fail.
func (s *clusterServers) ask(ctx context.Context, node string, name peerAction, j job) (result api.DatabaseResult, err error) {
	if node == s.view.Node {
		return s.findAction(name)(ctx, j)
	}
	checkUp := func() error {
		if s.isUp(node) {
			return nil
		}
		return api.Errorf(api.CodeUnavailable, "see: meshnode status", "the server %s is down", node)
	}
	err = runGuarded(ctx, checkUp, func(ctx context.Context) (err error) {
		result, err = api.RunSession(ctx, s.view.Client(s.view.Members()[node]), api.OpLocalDatabase,
			api.SessionRequest[api.DatabaseRequest]{Params: []string{string(name)}, Body: j.DatabaseRequest, Stdio: j.Stdio})
		return err
	})
	return result, err
}
