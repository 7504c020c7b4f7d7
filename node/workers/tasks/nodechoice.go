package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/text/versions"
	"meshnode/node/workers/nodejs"
	"meshnode/store/spec"
)

// How long a deploy waits for the mirror to begin its answer.
const (
	patienceForDefault = 1500 * time.Millisecond
	patienceForRequest = 4 * time.Second
)

// nodeFacts are what decides the Node.js of a release.
type nodeFacts struct {
	api.NodeQuery
	system   string   // the version on this server
	kept     string   // the version in the deployed release; empty = it uses the servers'
	resolved []string // the aliases that kept was chosen for
	isNew    bool     // the project has no version to keep
}

func (r *Runner) newMirror() nodejs.Mirror {
	return nodejs.Mirror{URL: r.opts.Cluster.State().Setting(spec.SettingNodeMirror),
		Cache: filepath.Join(r.opts.Folder, buildsFolder, nodeCacheFolder)}
}

func (r *Runner) chooseNode(ctx context.Context, _ api.Request, in api.NodeQuery) (api.NodeChoice, error) {
	mirror, facts := r.newMirror(), nodeFacts{NodeQuery: in, system: readSystemNode(ctx)}
	if mirror.URL == spec.NoMirror {
		return facts.choose(nil, fmt.Errorf("%s is %s", spec.SettingNodeMirror, spec.NoMirror)), nil
	}
	app := r.opts.Cluster.State().Apps.Get(in.App)
	root := r.opts.Workers.Files.FetchRoot(ctx, app.Bundle)
	facts.kept, facts.resolved = root.Built.NodeJS, root.Built.NodeAliases
	facts.isNew = (in.IsNew && app.Name == "") ||
		(app.IsFileServer() && (root.BuildOn == "" || root.BuildOn == "here"))
	if root.Built.Sources == "" && len(in.Ranges) > 0 && r.opts.Workers.Files.HasFile(ctx, app.Bundle, spec.NodeFolder) {
		facts.kept = r.askAppForNode(ctx, app.Name)
	}
	var index nodejs.Index
	var err error
	switch {
	case !facts.isSatisfied():
		index, err = mirror.FetchIndex(ctx, patienceForRequest)
	case facts.isNew:
		index, err = mirror.FetchIndex(ctx, patienceForDefault)
		if err == nil {
			err = r.checkSamePlatform(ctx)
		}
	case facts.kept != "":
		index, err = mirror.FetchIndex(ctx, patienceForDefault)
	}
	choice := facts.choose(index, err)
	choice.Kept, choice.KeptIn, choice.KeptSources = facts.kept, app.Bundle.Name, root.Built.Sources
	if !app.Bundle.IsZero() && root.Version == 0 {
		choice.Note = "warning: no server that answers has the deployed release, so the project may lose its Node.js version; it runs on " +
			describeNode(choice.Version, facts.system)
	}
	return choice, nil
}

// askAppForNode returns the Node.js version in a release of an older meshnode, which did not record it, or "".
func (r *Runner) askAppForNode(ctx context.Context, app string) string {
	ctx, cancel := context.WithTimeout(ctx, offerTimeout)
	defer cancel()
	var out shortOutput
	session, err := r.acceptExec(ctx, api.Request{App: app}, api.ExecRequest{Command: [][]byte{[]byte("node"), []byte("--version")}})
	if err == nil {
		_, err = session(ctx, api.Stdio{Out: &out, Err: io.Discard})
	}
	if err != nil || !nodejs.IsVersion(out.String()) {
		return ""
	}
	return out.String()
}

// checkSamePlatform keeps the default from tying a release to a CPU that some servers lack.
func (r *Runner) checkSamePlatform(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.opts.Cluster.PeerTimeout())
	defer cancel()
	for _, offer := range r.collectOffers(ctx, api.BuildRequest{}) {
		if offer.Platform != "" && offer.Platform != localPlatform {
			return errors.New("the servers have different CPU architectures")
		}
	}
	return nil
}

// listOpenRanges omits the aliases that are resolved already, so that lts/* does not move to another version by itself.
func (f nodeFacts) listOpenRanges() []string {
	return slices.DeleteFunc(slices.Clone(f.Ranges), func(text string) bool { return slices.Contains(f.resolved, text) })
}

func (f nodeFacts) isSatisfied() bool {
	return versions.Satisfies(cmp.Or(f.kept, f.system), f.listOpenRanges()...)
}

// choose decides without input or output. With an indexErr, index has only the builds in this server's cache.
func (f nodeFacts) choose(index nodejs.Index, indexErr error) (choice api.NodeChoice) {
	if slices.Contains(f.Ranges, versions.System) {
		return choice
	}
	current := cmp.Or(f.kept, f.system)
	var met, unmet []string
	for _, text := range f.listOpenRanges() {
		narrowed := append(slices.Clip(met), index.ResolveAlias(text))
		if versions.Satisfies(current, narrowed...) || index.FindBest(narrowed...) != "" {
			met = narrowed
		} else {
			unmet = append(unmet, text)
		}
	}
	best := cmp.Or(index.FindBest(append(slices.Clip(met), versions.Major(f.ModulesFor))...), index.FindBest(met...))
	// A project that names the servers' major version needs no download.
	takesDefault := f.isNew &&
		indexErr == nil &&
		best != "" &&
		(len(met) == 0 || versions.Major(best) != versions.Major(current))
	// Security fixes come only for the newest version of each major one.
	update := index.FindBest(append(slices.Clip(met), versions.Major(f.kept), ">"+f.kept)...)
	choice.Version = f.kept
	switch {
	case !versions.Satisfies(current, met...):
		choice.Version, choice.Asked = best, strings.Join(f.Ranges, " and ")
		choice.Note = fmt.Sprintf("the project asks for Node.js %s, so the release gets %s", choice.Asked, best)
	case takesDefault:
		choice.Version = best
		choice.Note = fmt.Sprintf("the project gets Node.js %s, and keeps that major version until .nvmrc names another", best)
	case f.kept != "" && update != "" && indexErr == nil:
		choice.Version, choice.Note = update, fmt.Sprintf("the release gets Node.js %s in place of %s; an exact version in .nvmrc stays",
			update, f.kept)
	case f.isNew && indexErr != nil:
		choice.Note = fmt.Sprintf("the project runs on %s, because no other can be downloaded: %v", describeNode("", "Node.js "+f.system),
			indexErr)
	}
	if len(unmet) > 0 {
		choice.Note = "warning: " + describeUnmet(unmet[0], describeNode(choice.Version, f.system), explainUnmet(index, indexErr, unmet[0]))
	}
	for _, text := range f.Ranges {
		if versions.IsAlias(text) && !slices.Contains(unmet, text) {
			choice.Aliases = append(choice.Aliases, text)
		}
	}
	return choice
}

func explainUnmet(index nodejs.Index, indexErr error, asked string) error {
	switch {
	case indexErr != nil:
		return addMirrorHint(indexErr)
	case index.FindBest(index.ResolveAlias(asked)) != "":
		return errors.New("it also asks for another version; make package.json and files like .nvmrc agree")
	}
	return addMirrorHint(errors.New("the mirror has no such version for " + localPlatform))
}

func addMirrorHint(err error) error {
	return fmt.Errorf("%w; see node_mirror in: meshnode help set", err)
}

func describeNode(own, system string) string { return cmp.Or(own, "the servers' "+system) }

func describeUnmet(asked, used string, why error) string {
	return fmt.Sprintf("the project asks for Node.js %s, and runs on %s: %v", asked, used, why)
}
