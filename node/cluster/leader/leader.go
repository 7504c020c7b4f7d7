package leader

import (
	"context"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/store"
)

// Options are what New needs.
type Options struct {
	Cluster *cluster.View
	// All is what every server that answers knows of itself, by name. It is asked once there are members.
	All     func(ctx context.Context, scope api.Scope) map[string]api.LocalStatus
	Logger  hclog.Logger
	Metrics *metrics.Metrics
}

// Leader is what a server does for the cluster while it leads. All that it goes by is in the configuration and in what the servers say of themselves, so that the
// next leader goes on where it ended.
type Leader struct {
	o       Options
	cluster *cluster.View
	log     hclog.Logger
	grants  grants
}

// New returns a leader that leads nothing yet.
func New(o Options) *Leader { return &Leader{o: o, cluster: o.Cluster, log: o.Logger} }

// Tasks run while this server leads.
func (l *Leader) Tasks() []store.LeaderTask {
	return []store.LeaderTask{l.keepVoters, l.keepRollouts, l.keepPlaces, l.keepDeployments, l.keepDrains}
}

// PeerRoutes are the operations that this package answers for peers.
func (l *Leader) PeerRoutes() []api.Route { return []api.Route{api.OpRenew.By(l.renewed)} }
