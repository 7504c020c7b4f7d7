package tasks

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/host/processes/tool"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/versions"
	"meshnode/node/workers/delivery"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

const (
	localPlatform = runtime.GOOS + "/" + runtime.GOARCH
	// offerTimeout is generous, because missing the busy server that has the last result would run the migrations again.
	offerTimeout = 5 * time.Second
	// loadMargin is how much less busy a server must be to make up for moving the files, or for an empty package cache.
	loadMargin = 0.25
	// ampleMemory is enough for usual builds, in bytes.
	ampleMemory = 4 << 30
)

// readSystemNode returns the version of this server's Node.js. supervisor.Foreign is the environment without the node's own variables.
func readSystemNode(ctx context.Context) string {
	return tool.Output(ctx, "", supervisor.Foreign(), "node", "--version")
}

func listInstalled(programs, env []string) []string {
	return slices.DeleteFunc(programs, func(name string) bool {
		_, err := findProgram(name, "/", env)
		return err != nil
	})
}

func (r *Runner) describeBuilder(ctx context.Context, _ api.Request, _ api.None) (api.Builder, error) {
	return api.Builder{Tools: listInstalled(api.BuildTools(), supervisor.Foreign()), Node: r.opts.Cluster.Node, Platform: localPlatform,
		NoWorkers: r.opts.NoWorkers, NodeJS: readSystemNode(ctx)}, nil
}

// acceptBuild runs a build on this server, or passes it on to a better one.
func (r *Runner) acceptBuild(ctx context.Context, _ api.Request, in api.BuildRequest) (api.Session[api.BuildResult], error) {
	err := r.opts.ConfineBuild(ctx, &in)
	if err != nil {
		return nil, err
	}
	b, err := r.newBuild(ctx, in)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, stdio api.Stdio) (api.BuildResult, error) {
		view := r.opts.Cluster
		if !b.runsCommands() || len(view.LivePeers()) == 0 {
			return b.serve(ctx, stdio)
		}
		chosen := chooseBuilder(r.collectOffers(ctx, in), view.Node, view.State().Apps.Get(in.App.Name).Bundle.Name, in.Memory)
		if chosen == view.Node {
			return b.serve(ctx, stdio)
		}
		hasStarted := false
		peer := view.Client(view.Members()[chosen])
		out, err := api.RunSession(ctx, peer, api.OpLocalBuild, api.SessionRequest[api.BuildRequest]{Body: in,
			Stdio: api.Stdio{Out: stdio.Out, Err: stdio.Out, Started: func() {
				hasStarted = true
				fmt.Fprintf(stdio.Out, "%s takes the build\n", chosen)
			}}})
		switch {
		case !hasStarted:
			return b.serve(ctx, stdio)
		case err != nil && api.CodeOf(err) == "":
			return out, api.Errorf(api.CodeUnavailable, "deploy again", "%s has stopped answering: %v", chosen, err)
		}
		return out, err
	}, nil
}

func (r *Runner) acceptLocalBuild(ctx context.Context, _ api.Request, in api.BuildRequest) (api.Session[api.BuildResult], error) {
	b, err := r.newBuild(ctx, in)
	if err != nil {
		return nil, err
	}
	return b.serve, nil
}

// collectOffers returns an offer for each live server. That of a server which is older, or does not answer, has only its name.
func (r *Runner) collectOffers(ctx context.Context, in api.BuildRequest) (offers []api.BuildOffer) {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	local := func(ctx context.Context) (api.BuildOffer, error) { return r.makeOffer(ctx, api.Request{}, in) }
	remote := func(ctx context.Context, peer *api.Client) (api.BuildOffer, error) {
		return api.Ask(ctx, peer, api.OpBuildOffer, in)
	}
	for _, response := range cluster.FanOut(ctx, r.opts.Cluster, r.opts.Cluster.LivePeers(), local, remote) {
		response.Value.Node = response.Node
		offers = append(offers, response.Value)
	}
	return offers
}

func (r *Runner) makeOffer(ctx context.Context, _ api.Request, in api.BuildRequest) (offer api.BuildOffer, _ error) {
	if !r.opts.NoWorkers {
		offer.Platform = localPlatform
	}
	if in.App.Bundle.IsZero() {
		return offer, nil
	}
	b, err := r.newBuild(ctx, in)
	if err != nil {
		return offer, err
	}
	view := r.opts.Cluster
	self := view.Members()[view.Node]
	// A temporary server would take the last result with it. The app's rules count, because a build may need what only its servers reach.
	offer.Available = !r.opts.NoWorkers &&
		!view.IsTemporary() &&
		!view.State().IsDrained(view.Node) &&
		delivery.HasRoom(r.opts.Folder) &&
		spec.Server{Name: view.Node, Zone: self.Zone, Tags: self.Tags}.MayRun(in.App)
	if in.App.Placement.Total > 0 { // elsewhere, an address like localhost may lead to another database
		offer.Available = offer.Available && view.State().Apps.Get(in.App.Name).Placed[view.Node] > 0
	}
	programs := slices.Concat(api.BuildTools(), strings.Fields("npm git make g++ python3 "+in.App.Bundle.Build))
	offer.Toolchain = fmt.Sprint(localPlatform, versions.Major(readSystemNode(ctx)), listInstalled(programs, b.env),
		getEnv(b.env, "NPM_CONFIG_USERCONFIG") != "", b.user != nil)
	last, reusable := b.findLastResult()
	offer.LastResult, offer.Reusable, offer.Memory, offer.Load = last.Name, reusable, defaultBuildMemory(), r.opts.Busy()
	info, err := os.Lstat(b.ws.project)
	if err != nil || !info.IsDir() { // a build of the same project is worth waiting for: it leaves its packages
		offer.Load += float64(len(r.queueOf(in.App).sem))
	}
	return offer, nil
}

// chooseBuilder returns the server that can reuse its last result, or else the least busy one that is equipped like self. deployed is the
// name of the project's current bundle, and memory what the operator wants for the build, or 0.
func chooseBuilder(offers []api.BuildOffer, self, deployed string, memory uint64) string {
	own := offers[slices.IndexFunc(offers, func(o api.BuildOffer) bool { return o.Node == self })]
	memory = cmp.Or(memory, min(own.Memory/4*3, ampleMemory))
	offers = slices.DeleteFunc(slices.Clone(offers), func(o api.BuildOffer) bool {
		fits := o.Available && o.Toolchain == own.Toolchain && o.Memory >= memory
		return o.Node != self && !o.Reusable && !fits
	})
	cost := func(o api.BuildOffer) float64 {
		builtDeployed := deployed != "" && o.LastResult == deployed
		switch {
		case o.Reusable && builtDeployed:
			return -2
		case o.Reusable:
			return -1
		case builtDeployed:
			return o.Load - 1.5*loadMargin
		case o.Node == self:
			return o.Load - loadMargin
		}
		return o.Load
	}
	return slices.MinFunc(offers, func(a, b api.BuildOffer) int { return cmp.Compare(cost(a), cost(b)) }).Node
}
