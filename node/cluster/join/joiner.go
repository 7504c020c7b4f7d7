package join

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/mesh/mux"
	"meshnode/node/api"
	"meshnode/node/cluster"
	"meshnode/node/config"
	"meshnode/store"
)

// Options are what Open needs.
type Options struct {
	Settings config.Settings
	Version  string           // Version of the binary.
	Folder   *Folder          // Folder is this server's data folder.
	Out      io.Writer        // Out gets the few lines for an operator who waits.
	Waits    func() error     // Waits is called when this server begins to wait for its admission, which may take days.
	End      func(why error)  // End has the node end; it does not wait for that.
	Restart  func() error     // Restart has the keeper replace this process, as in an upgrade; it does not wait for that.
	Logger   hclog.Logger     // not nil
	Metrics  *metrics.Metrics // nil = none
}

// Self is who this server is to the others.
type Self struct {
	Identity
	Addr    string // advertised peer address
	Started time.Time
	Founder bool     // it founded its cluster at this start
	NewKey  bool     // it has just made the cluster key
	Join    []string // addresses to join by
}

// Joiner is this server as it joins its cluster, and lets others in.
type Joiner struct {
	Self
	Keys    *Keyring // nil = insecure
	Cluster *cluster.View
	// Forwards is opened with the peer port, so that the streams of peers wait until they are served.
	Forwards net.Listener
	o        Options
	log      hclog.Logger
	dir      *Folder
	// Door lets other servers in.
	Door     *Door
	rotating sync.Mutex  // held while this node replaces the cluster key
	tried    atomic.Bool // Run has greeted each of its first targets
	contacts contacts
}

// YieldError ends a node that gives up its own empty cluster for another.
type YieldError struct{ Cluster, Addr string }

// Error implements error.
func (e *YieldError) Error() string {
	return fmt.Sprintf("giving up the empty cluster for %s at %s", e.Cluster, e.Addr)
}

// Open settles who this server is, with which key, and opens the peer port, which is the caller's to close. after is the cluster for which the former life of this
// node gave up its own; nil = there was none. It waits for as long as it takes to be admitted where there is no key.
func Open(ctx context.Context, o Options, after *YieldError) (*Joiner, error) {
	if err := CheckTemporary(o.Settings); err != nil {
		return nil, err
	}
	id, err := o.Folder.identity(o.Settings.Node, o.Settings.Temporary)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(o.Folder.Path(givenUpFile)); err == nil {
		return nil, o.Folder.givenUp()
	}
	old, err := store.HasState(o.Folder.Path("raft"))
	if err != nil {
		return nil, err
	}
	j := &Joiner{o: o, log: o.Logger, dir: o.Folder, Self: Self{Identity: id, Started: time.Now(), Join: o.Settings.Join}}
	j.Cluster = &cluster.View{Node: o.Settings.Node, ID: id.ID, Version: o.Version, Logger: o.Logger,
		TemporaryJoined: make(chan struct{}, 1)}
	j.Founder = !old && after == nil && founds(o.Settings)
	j.contacts.mayFound = !old && after == nil && !j.Founder && !o.Settings.Temporary
	if after != nil {
		j.Join = append([]string{after.Addr}, o.Settings.Join...)
	}
	key, made, err := j.dir.clusterKey(o.Settings, j.Founder)
	if errors.Is(err, ErrNoKey) {
		key, err = j.askAdmission(ctx)
	}
	if errors.Is(err, errOwnSeed) {
		return Open(ctx, o, after)
	}
	if err != nil {
		return nil, err
	}
	j.NewKey = made
	if err := j.openPort(key); err != nil {
		return nil, err
	}
	if err := j.openAddress(old); err != nil {
		j.Cluster.Mux.Close()
		return nil, err
	}
	j.Door = j.newDoor()
	if j.Founder && len(j.Join) > 1 {
		j.Founder = !j.othersHaveCluster()
	}
	return j, nil
}

// openPort opens the peer port with the cluster key, nil = without one.
func (j *Joiner) openPort(key *mux.Key) error {
	o := mux.Options{Bind: j.o.Settings.Bind, Self: mux.Identity{ID: j.ID, Name: j.Cluster.Node, Role: mux.RoleServer}, Logger: j.log, Metrics: j.o.Metrics}
	if key != nil {
		keys, err := openKeyring(j.dir, *key)
		if err != nil {
			return err
		}
		use, also := keys.keys()
		j.Keys, o.Key, o.Also = keys, &use, also
	}
	var err error
	j.Cluster.Mux, err = mux.Open(o)
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("the peer port %s is in use by another program; stop it, or choose another port with -bind", o.Bind)
	} else if err != nil {
		return err
	}
	j.Forwards = j.Cluster.Mux.Listen(mux.Forward)
	return nil
}

// Routes are the operations that this package answers for operators.
func (j *Joiner) Routes() []api.Route {
	return append(j.Door.routes(), api.OpRotateKey.By(j.rotateKey))
}

// PeerRoutes are those that it answers for peers.
func (j *Joiner) PeerRoutes() []api.Route {
	return []api.Route{
		api.OpHello.By(j.greeted), api.OpLocalAdmissions.By(j.Door.localAdmissions), api.OpLocalAdmit.By(j.Door.localAdmit),
		api.OpLeadRotation.By(j.leadRotation), api.OpKeyState.By(j.keyState), api.OpStepKey.By(j.stepKey),
	}
}
