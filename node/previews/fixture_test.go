package previews

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// cluster is a state machine without Raft, with the project shop and no databases.
type cluster struct {
	t       *testing.T
	machine *fsm.Machine
	manager *Manager
	events  []string
}

func newCluster(t *testing.T) *cluster {
	key, err := peerport.NewKey()
	must(t, err)
	counters, err := metrics.New(&metrics.Config{}, &metrics.BlackholeSink{})
	must(t, err)
	c := &cluster{t: t, machine: fsm.New(nil)}
	c.manager = New(Options{Cluster: c, Keys: join.NewKeyring(key), Databases: c, Record: c.record, Logger: hclog.NewNullLogger(),
		Metrics: counters})
	_, err = c.Propose(t.Context(), fsm.Command{Found: &fsm.Found{ClusterID: "c1"}})
	must(t, err)
	c.put(newSite("shop", "shop", "shop.test", "*.shop.test"))
	return c
}

func (c *cluster) State() *spec.Cluster                                           { return c.machine.State() }
func (c *cluster) CatchUp(context.Context) error                                  { return nil }
func (c *cluster) CreateForPreview(context.Context, spec.Preview) error           { return nil }
func (c *cluster) DeleteOfEndedPreviews(context.Context, func(string) bool) error { return nil }
func (c *cluster) record(event api.Event)                                         { c.events = append(c.events, event.Text) }

func (c *cluster) Propose(_ context.Context, command fsm.Command) (uint64, error) {
	command, err := command.Prepare()
	if err != nil {
		return 0, err
	}
	encoded, err := fsm.Encode(command)
	if err != nil {
		return 0, err
	}
	result := c.machine.Apply(c.State().Index+1, encoded)
	return result.Index, result.Err
}

func (c *cluster) put(app spec.App) {
	c.t.Helper()
	put := fsm.Put{App: app, Time: time.Now().Unix(), Restored: &spec.Restored{Project: app.ProjectName()}}
	_, err := c.Propose(c.t.Context(), fsm.Command{Put: &put})
	must(c.t, err)
}

// open creates a preview of shop with one app.
func (c *cluster) open(name string) record {
	c.t.Helper()
	r, err := c.manager.open(c.t.Context(), api.PreviewRequest{Of: "shop", Name: name})
	must(c.t, err)
	if !c.State().Apps.Has(r.Project) {
		site := r.Shape(newSite(r.Project, r.Project, name+".shop.test"))
		site.Web.Rules.Users = nil // only a node hashes passwords
		c.put(site)
	}
	return r
}

func newSite(project, name string, hosts ...string) spec.App {
	app := spec.App{Name: name, Command: []string{"node", "server.js"}, Dir: spec.InRelease}
	app.Bundle = spec.Bundle{Name: strings.Repeat("a", 64), Project: project}
	app.Web.Hosts = hosts
	return app
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectRefusal(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want a refusal with %q", err, want)
	}
}
