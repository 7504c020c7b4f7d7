package doctor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster/join"
	"meshnode/node/control"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/portable/config"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/workers/delivery"
	"meshnode/store/spec"
)

const (
	maxPeerProbes = 16 // probe requests served concurrently
	maxSeeds      = 8  // join addresses to check
)

// Options configures New.
type Options struct {
	Settings      config.Settings
	Folder        *join.Folder     // the node's data folder
	Joiner        *join.Joiner     // this server's identity and view of the cluster
	Plane         *dataplane.Plane // proxy, load balancer and supervisor
	Control       *control.Control
	AssignedCount func(spec.App) int // number of an app's workers assigned to this server
	// ResolveApp returns the app with the paths of its files on this server. ok is false until the files have arrived.
	ResolveApp func(spec.App) (_ spec.App, ok bool)
	Files      *delivery.Delivery // files of deployed apps
}

// Doctor runs diagnostics on request.
type Doctor struct {
	opts     Options
	probeSem chan struct{} // limits concurrent probe requests
	diskSem  chan struct{} // allows one file check at a time, because a check may hang
	scanSem  chan struct{} // likewise for scans of app data
}

// New returns a Doctor. It starts no background work.
func New(o Options) *Doctor {
	return &Doctor{opts: o, probeSem: make(chan struct{}, maxPeerProbes), diskSem: make(chan struct{}, 1), scanSem: make(chan struct{}, 1)}
}

// Routes returns the API routes for operators.
func (d *Doctor) Routes() []api.Route {
	return []api.Route{api.OpDoctor.Handle(d.handleDiagnose), api.OpPreflight.Handle(d.handlePreflight),
		api.OpCheckData.Handle(d.handleData), api.OpTryUser.Handle(d.handleTryUser)}
}

// PeerRoutes returns the API routes for peers.
func (d *Doctor) PeerRoutes() []api.Route {
	return []api.Route{api.OpProbe.Handle(d.handleProbe), api.OpEcho.Handle(handleEcho),
		api.OpLocalPreflight.Handle(d.handleLocalPreflight), api.OpLocalCheckData.Handle(d.handleLocalData)}
}

func (d *Doctor) newProber() prober {
	c := d.opts.Joiner.Cluster
	return prober{self: peerport.Identity{ID: c.ID, Name: c.Node, Role: peerport.RoleServer}, addr: d.opts.Joiner.Addr, peerPort: c.Mux,
		udp: c.Gossip.UDPProber()}
}

func (d *Doctor) handleDiagnose(ctx context.Context, _ api.Request, _ api.None) (api.Diagnosis, error) {
	var advice, nodeAdvice, dnsAdvice, reboots []api.Warning
	tasks := []func() []api.Check{
		d.checkAdvertisedAddr,
		func() (checks []api.Check) {
			checks, advice = d.checkIsolation(ctx)
			return checks
		},
		func() (checks []api.Check) {
			status := d.opts.Control.Status(ctx)
			checks, dnsAdvice = d.checkWayIn(ctx, status)
			reboots = adviseOnReboots(status)
			return append(checks, checkStatus(status)...)
		},
		func() []api.Check { return d.checkLocalServer(ctx) },
		func() []api.Check {
			nodeAdvice = d.findUnsupportedNodes(ctx)
			return nil
		},
		func() []api.Check {
			return d.checkData(ctx, slices.Collect(d.opts.Joiner.Cluster.State().Apps.Names()))
		},
		func() []api.Check {
			return checkJoinAddrDNS(d.opts.Joiner.Cluster.Node, resolveSeeds(ctx, d.opts.Settings))
		},
	}
	for peer, addr := range d.peerAddrs(ctx) {
		tasks = append(tasks, func() []api.Check {
			return d.newProber().checkLink(ctx, peer, addr, d.opts.Joiner.ObservedAddr(peer)).checks
		})
	}
	checks := sortChecks(runConcurrently(tasks))
	advice = slices.Concat(advice, nodeAdvice, dnsAdvice, reboots, d.adviseOnScaling(), d.opts.Control.AdviseOnOwnPorts())
	return api.Diagnosis{Node: d.opts.Joiner.Cluster.Node, Checks: checks, Advice: advice}, nil
}

func runConcurrently(tasks []func() []api.Check) []api.Check {
	results := make([][]api.Check, len(tasks))
	var wg sync.WaitGroup
	for i, task := range tasks {
		wg.Go(func() { results[i] = task() })
	}
	wg.Wait()
	return slices.Concat(results...)
}

// sortChecks puts failed checks (CheckFinding) first and passed ones (CheckWell) last, then orders by subject and removes duplicates.
func sortChecks(checks []api.Check) []api.Check {
	states := []string{api.CheckFinding, api.CheckUnknown, api.CheckWell}
	slices.SortStableFunc(checks, func(a, b api.Check) int {
		return cmp.Or(cmp.Compare(slices.Index(states, a.State), slices.Index(states, b.State)), cmp.Compare(a.Subject, b.Subject),
			cmp.Compare(a.Node, b.Node), cmp.Compare(a.What, b.What))
	})
	return slices.CompactFunc(checks, func(a, b api.Check) bool { return a.What == b.What })
}

func (d *Doctor) peerAddrs(ctx context.Context) map[string]string {
	out := make(map[string]string)
	for _, m := range d.opts.Joiner.Cluster.ExpectedPeers() {
		out[m.Name] = m.Addr
	}
	if d.opts.Joiner.Cluster.State().ID == "" {
		maps.Copy(out, seedAddrs(resolveSeeds(ctx, d.opts.Settings)))
	}
	return out
}

func resolveSeeds(ctx context.Context, s config.Settings) []join.Seed {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	return join.ResolveSeeds(ctx, s)
}

// seedAddrs returns up to maxSeeds resolved join addresses. Each is its own key, because the server's name is not known.
func seedAddrs(seeds []join.Seed) map[string]string {
	out := make(map[string]string)
	for _, seed := range seeds {
		for _, addr := range seed.Resolved {
			if len(out) < maxSeeds {
				out[addr] = addr
			}
		}
	}
	return out
}

func checkStatus(status api.Status) []api.Check {
	var out []api.Check
	for _, w := range status.Warnings {
		if w.Code == findings.SplitData.Code || w.Code == findings.StrandedData.Code { // checkData has a newer scan
			continue
		}
		if slices.ContainsFunc(status.Apps, func(a api.AppStatus) bool { return a.App == w.App && a.Preview != "" }) {
			continue
		}
		subject := "status"
		if w.Code == "clock" {
			subject = "clock"
		}
		out = append(out, warningToCheck(subject, "", w))
	}
	byVersion := make(map[string][]string)
	up := 0
	for _, m := range status.Members {
		if m.Status == "alive" || m.Status == "suspect" {
			byVersion[m.Version] = append(byVersion[m.Version], m.Node)
			up++
		}
	}
	if up > 1 && !slices.ContainsFunc(status.Warnings, func(w api.Warning) bool { return w.Code == "clock" }) {
		out = append(out, passed("clock", "", "the clocks of the servers that answer agree"))
	}
	return append(out, checkSameVersion(byVersion))
}

func adviseOnReboots(status api.Status) (advice []api.Warning) {
	for _, m := range status.Members {
		if m.NeedsReboot != "" {
			advice = append(advice, findings.RebootNeeded.New(findings.Subject(m.Node), m.NeedsReboot))
		}
	}
	return advice
}

func checkSameVersion(byVersion map[string][]string) api.Check {
	if len(byVersion) < 2 {
		for version := range byVersion {
			return passed("release", "", "all servers run version "+api.ShortVersion(version))
		}
	}
	var parts []string
	for _, version := range slices.Sorted(maps.Keys(byVersion)) {
		parts = append(parts, fmt.Sprintf("%s on %s", api.ShortVersion(version), strings.Join(byVersion[version], ", ")))
	}
	return failed("release", "", "the servers run different versions: "+strings.Join(parts, "; "),
		"upgrade the older ones with: meshnode upgrade <binary>; what they cannot read is refused until then")
}
