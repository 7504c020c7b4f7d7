package doctor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"meshnode/mesh/mux"
	"meshnode/node/api"
	"meshnode/node/cluster/join"
	"meshnode/node/config"
	"meshnode/node/control"
	"meshnode/node/dataplane"
	"meshnode/node/workers/delivery"
	"meshnode/store/spec"
)

const (
	questions = 16 // of other servers that are answered at once (count)
	seeds     = 8  // join addresses that are looked at (count)
)

// Options are what New needs.
type Options struct {
	Settings config.Settings
	Folder   *join.Folder
	Joiner   *join.Joiner
	Plane    *dataplane.Plane
	Control  *control.Control
	Given    func(spec.App) int // Given is how many workers of an app this server is to have.
	// Prepared is an app with the paths of its files on this server; ok is false while they have not arrived.
	Prepared func(spec.App) (_ spec.App, ok bool)
	Files    *delivery.Delivery // Files are the files of deployed apps.
}

// Doctor looks at servers when it is asked.
type Doctor struct {
	o        Options
	room     chan struct{} // one place for each question that is being answered
	disk     chan struct{} // admits one file check at a time, because a check may hang
	scanning chan struct{} // the same for the search for local data
}

// New returns one that does nothing by itself.
func New(o Options) *Doctor {
	return &Doctor{o: o, room: make(chan struct{}, questions), disk: make(chan struct{}, 1), scanning: make(chan struct{}, 1)}
}

// Routes are the operations that this package answers for operators.
func (d *Doctor) Routes() []api.Route {
	return []api.Route{api.OpDoctor.By(d.diagnose), api.OpLook.By(d.look), api.OpData.By(d.data)}
}

// PeerRoutes are the operations that it answers for peers.
func (d *Doctor) PeerRoutes() []api.Route {
	return []api.Route{api.OpKnock.By(d.knocked), api.OpEcho.By(answerEcho), api.OpLocalLook.By(d.lookHere), api.OpLocalData.By(d.dataHere)}
}

func (d *Doctor) way() way {
	c := d.o.Joiner.Cluster
	return way{self: mux.Identity{ID: c.ID, Name: c.Node, Role: mux.RoleServer}, addr: d.o.Joiner.Addr, port: c.Mux, marks: c.Gossip.Marks()}
}

// diagnose looks at everything at once.
func (d *Doctor) diagnose(ctx context.Context, _ api.Request, _ api.None) (api.Diagnosis, error) {
	var advice []api.Warning
	looks := []func() []api.Check{
		d.checkOwnAddress,
		func() (checks []api.Check) {
			checks, advice = d.checkIsolation(ctx)
			return checks
		},
		func() []api.Check { return d.warnings(ctx) },
		func() []api.Check { return d.server(ctx) },
		func() []api.Check {
			return d.dataChecks(ctx, slices.Collect(d.o.Joiner.Cluster.State().Apps.Names()))
		},
		func() []api.Check { return named(d.o.Joiner.Cluster.Node, lookedUp(ctx, d.o.Settings)) },
	}
	for name, addr := range d.others(ctx) {
		looks = append(looks, func() []api.Check { return d.way().checkLink(ctx, name, addr, d.o.Joiner.FindSighting(name)).checks })
	}
	checks := sorted(atOnce(looks))
	return api.Diagnosis{Node: d.o.Joiner.Cluster.Node, Checks: checks, Advice: advice}, nil
}

// atOnce has all looks taken, and returns when the last one is over.
func atOnce(looks []func() []api.Check) []api.Check {
	found := make([][]api.Check, len(looks))
	var wait sync.WaitGroup
	for i, look := range looks {
		wait.Go(func() { found[i] = look() })
	}
	wait.Wait()
	return slices.Concat(found...)
}

// sorted has findings first, then what could not be looked at, and in each group equal subjects beside each other. What is said twice is left out.
func sorted(all []api.Check) []api.Check {
	states := []string{api.CheckFinding, api.CheckUnknown, api.CheckWell}
	slices.SortStableFunc(all, func(a, b api.Check) int {
		return cmp.Or(cmp.Compare(slices.Index(states, a.State), slices.Index(states, b.State)), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Node, b.Node), cmp.Compare(a.What, b.What))
	})
	return slices.CompactFunc(all, func(a, b api.Check) bool { return a.What == b.What })
}

// others are the addresses of the other servers by name: all members that have not left, or the join addresses while this server belongs to no cluster.
func (d *Doctor) others(ctx context.Context) map[string]string {
	out := make(map[string]string)
	for _, m := range d.o.Joiner.Cluster.Stayed() {
		out[m.Name] = m.Addr
	}
	if d.o.Joiner.Cluster.State().ID == "" {
		maps.Copy(out, seedsOf(lookedUp(ctx, d.o.Settings)))
	}
	return out
}

// lookedUp are the join addresses of others, as far as they resolve in time.
func lookedUp(ctx context.Context, s config.Settings) []join.Seed {
	ctx, cancel := context.WithTimeout(ctx, namesLimit)
	defer cancel()
	return join.Seeds(ctx, s)
}

// seedsOf are the addresses that join addresses stand for, each by itself.
func seedsOf(all []join.Seed) map[string]string {
	out := make(map[string]string)
	for _, seed := range all {
		for _, form := range seed.Forms {
			if len(out) < seeds {
				out[form] = form
			}
		}
	}
	return out
}

// warnings are those of status, and what it does not warn of: servers of different releases.
func (d *Doctor) warnings(ctx context.Context) []api.Check {
	status := d.o.Control.Look(ctx)
	var out []api.Check
	for _, w := range status.Warnings {
		subject := "status"
		if w.Code == "clock" {
			subject = "clock"
		}
		out = append(out, warned(subject, "", w))
	}
	releases := make(map[string][]string)
	up := 0
	for _, m := range status.Members {
		if m.Status == "alive" || m.Status == "suspect" {
			releases[m.Version] = append(releases[m.Version], m.Node)
			up++
		}
	}
	if up > 1 && !slices.ContainsFunc(status.Warnings, func(w api.Warning) bool { return w.Code == "clock" }) {
		out = append(out, well("clock", "", "the clocks of the servers that answer agree"))
	}
	return append(out, sameRelease(releases))
}

// sameRelease tells of servers by their release.
func sameRelease(servers map[string][]string) api.Check {
	if len(servers) < 2 {
		for release := range servers {
			return well("release", "", "all servers run release "+release)
		}
	}
	var parts []string
	for _, release := range slices.Sorted(maps.Keys(servers)) {
		parts = append(parts, fmt.Sprintf("%s on %s", release, strings.Join(servers[release], ", ")))
	}
	return finding("release", "", "the servers run different releases: "+strings.Join(parts, "; "),
		"upgrade the older ones with: meshnode upgrade <binary>; what they cannot read is refused until then")
}
