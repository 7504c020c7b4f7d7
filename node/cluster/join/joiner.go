package join

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
	"meshnode/store"
)

// Options configures Open.
type Options struct {
	Settings  config.Settings
	Version   string           // Version of the binary.
	Folder    *Folder          // the node's data folder
	Out       io.Writer        // Out receives progress messages for the operator.
	IsService bool             // systemd starts this server again when it ends
	OnWait    func() error     // OnWait is called when this server starts waiting for admission, which may take days.
	Shutdown  func(why error)  // Shutdown stops the node asynchronously.
	Restart   func() error     // Restart asynchronously asks the keeper (the parent process) for a new node process, as in an upgrade.
	Logger    hclog.Logger     // required
	Metrics   *metrics.Metrics // optional
}

// Self describes this server as a cluster member.
type Self struct {
	Identity
	Addr    string // advertised peer address
	Started time.Time
	Founder bool     // this run creates (founds) the cluster: it has no join address, or the first is its own
	NewKey  bool     // this run generated the cluster key
	Join    []string // addresses of servers to join
}

// Joiner joins this server to its cluster and admits other servers.
type Joiner struct {
	Self
	Keys    *Keyring // nil with -insecure
	Cluster *cluster.View
	// Forwards accepts traffic forwarded by peers. It opens with the peer port, so that early streams queue until they are served.
	Forwards   net.Listener
	opts       Options
	log        hclog.Logger
	dir        *Folder
	Admissions *AdmissionDesk // gives the cluster key to new servers
	rotateMu   sync.Mutex     // held while this node replaces the cluster key
	triedAll   atomic.Bool    // Run has tried to contact each initial peer
	contacts   contacts       // addresses observed on peer connections
}

// YieldError stops a node that abandons its own empty cluster to join another.
type YieldError struct{ Cluster, Addr string }

// Error implements error.
func (e *YieldError) Error() string {
	return fmt.Sprintf("giving up the empty cluster for %s at %s", e.Cluster, e.Addr)
}

// Open loads this server's identity and the cluster key, and opens the peer port, which the caller must close. Without a key it blocks
// until the server is admitted. If the node has just abandoned its own cluster, yield names the cluster to join; otherwise it is nil.
func Open(ctx context.Context, opts Options, yield *YieldError) (*Joiner, error) {
	if err := CheckTemporary(opts.Settings); err != nil {
		return nil, err
	}
	if err := refuseIfRemoved(ctx, opts); err != nil {
		return nil, err
	}
	id, err := opts.Folder.identity(opts.Settings.Node, opts.Settings.Temporary)
	if err != nil {
		return nil, err
	}
	hasState, err := store.HasState(opts.Folder.Path("raft"))
	if err != nil {
		return nil, err
	}
	j := &Joiner{opts: opts, log: opts.Logger, dir: opts.Folder, Self: Self{Identity: id, Started: time.Now(), Join: opts.Settings.Join}}
	j.Cluster = &cluster.View{Node: opts.Settings.Node, ID: id.ID, Version: opts.Version, Logger: opts.Logger,
		TemporaryJoined: make(chan struct{}, 1)}
	j.Founder = !hasState && yield == nil && founds(opts.Settings)
	j.contacts.mayBootstrap = !hasState &&
		yield == nil &&
		!j.Founder &&
		!opts.Settings.Temporary
	if yield != nil {
		j.Join = append([]string{yield.Addr}, opts.Settings.Join...)
	}
	key, generated, err := j.dir.clusterKey(opts.Settings, j.Founder)
	if errors.Is(err, ErrNoKey) {
		key, err = j.askAdmission(ctx)
	}
	// Start over as the founder if the first join address has become this server's own.
	if errors.Is(err, errOwnSeed) {
		return Open(ctx, opts, yield)
	}
	if err != nil {
		return nil, err
	}
	j.NewKey = generated
	if err := j.openPeerPort(key); err != nil {
		return nil, err
	}
	if err := j.initAdvertisedAddress(hasState); err != nil {
		j.Cluster.Mux.Close()
		return nil, err
	}
	j.Admissions = j.newAdmissionDesk()
	if j.Founder && len(j.Join) > 1 {
		j.Founder = !j.othersHaveCluster()
	}
	return j, nil
}

// openPeerPort takes a nil key for -insecure. During a key rotation the port also accepts a second key (opts.Also).
func (j *Joiner) openPeerPort(key *peerport.Key) error {
	self := peerport.Identity{ID: j.ID, Name: j.Cluster.Node, Role: peerport.RoleServer}
	opts := peerport.Options{Bind: j.opts.Settings.Bind, Self: self, Logger: j.log,
		Metrics: j.opts.Metrics}
	if key != nil {
		keys, err := openKeyring(j.dir, *key)
		if err != nil {
			return err
		}
		primary, accepted := keys.keys()
		j.Keys, opts.Key, opts.Also = keys, &primary, accepted
	}
	var err error
	j.Cluster.Mux, err = peerport.Open(opts)
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("the peer port %s is in use by another program; stop it, or choose another port with -bind", opts.Bind)
	} else if err != nil {
		return err
	}
	j.Forwards = j.Cluster.Mux.Listen(peerport.Forward)
	return nil
}

// Routes returns the API routes for operators.
func (j *Joiner) Routes() []api.Route {
	return append(j.Admissions.apiRoutes(), api.OpRotateKey.Handle(j.rotateKey))
}

// PeerRoutes returns the API routes for peers.
func (j *Joiner) PeerRoutes() []api.Route {
	return []api.Route{
		api.OpHello.Handle(j.handleHello), api.OpLocalAdmissions.Handle(j.Admissions.listLocalAdmissions),
		api.OpLocalAdmit.Handle(j.Admissions.admitLocally),
		api.OpLeadRotation.Handle(j.leadRotation), api.OpKeyState.Handle(j.handleKeyState), api.OpStepKey.Handle(j.handleKeyStep),
	}
}
