package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// nodeCacheFolder holds Node.js downloads next to the projects' build folders, whose names never begin with a dot.
const nodeCacheFolder = ".nodejs"

// addNode puts the chosen Node.js into the project. If a new version cannot be had, the project stays on the one it has, with a note.
func (b *build) addNode(ctx context.Context) error {
	err := b.installNode(ctx)
	failed := b.node
	if err != nil && failed.Version != failed.Kept && ctx.Err() == nil {
		used := describeNode(failed.Kept, readSystemNode(ctx))
		note := fmt.Sprintf("the project runs on %s instead of Node.js %s: %v", used, failed.Version, err)
		if failed.Asked != "" {
			note = describeUnmet(failed.Asked, used, err)
		}
		b.notes, b.node.Version, b.node.Aliases = append(b.notes, note), failed.Kept, nil
		err = b.installNode(ctx)
	}
	if err != nil {
		return fmt.Errorf("add Node.js %s: %w", b.node.Version, err)
	}
	return nil
}

func (b *build) installNode(ctx context.Context) error {
	root, err := os.OpenRoot(b.ws.project)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.RemoveAll(spec.ToolsFolder); err != nil || b.node.Version == "" {
		return err
	}
	archive, err := b.newMirror().Fetch(ctx, b.node.Version)
	switch {
	case err == nil:
		if err := archive.Unpack(root, spec.NodeFolder, b.ws.state.Owner); err != nil {
			return err
		}
	case b.node.Version != b.node.Kept || b.copyDeployedNode(ctx) != nil:
		return addMirrorHint(err)
	}
	if _, err := b.runQuietly(ctx, spec.NodeFolder+"/bin/node", "--version"); err != nil {
		return fmt.Errorf("it does not start on %s (%w); install what it lacks on every server, such as the package libatomic1 or "+
			"libatomic, or name an older version in .nvmrc", b.opts.Cluster.Node, err)
	}
	return nil
}

// copyDeployedNode takes Node.js from the deployed release, so that a project does not depend on the mirror to keep its version.
func (b *build) copyDeployedNode(ctx context.Context) error {
	joined, err := b.opts.Workers.Files.CopyNode(ctx, b.node.KeptIn, b.describeResult())
	if err == nil {
		_, err = b.ws.unpackSources(ctx, b.opts.Workers.Files, joined.Name, b.user)
	}
	return err
}

// runQuietly runs a short command as the app's user, and returns its first line. The error is the first line of its complaint.
func (b *build) runQuietly(ctx context.Context, command ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var out, errs shortOutput
	p := process{command: command, dir: b.ws.project, user: b.user, runID: b.newRunID(),
		env: append(withProjectTools(b.env, b.ws.project, b.ws.project), "NODE_OPTIONS=")}
	code, err := p.run(ctx, api.Stdio{Out: &out, Err: &errs})
	if err == nil && code != 0 {
		err = errors.New(cmp.Or(strings.TrimPrefix(errs.String(), command[0]+": "), fmt.Sprint("exit code ", code)))
	}
	return out.String(), err
}

// shortOutput keeps the beginning of a program's output.
type shortOutput []byte

func (o *shortOutput) Write(b []byte) (int, error) {
	const maxBytes = 1024
	*o = append(*o, b[:min(len(b), maxBytes-len(*o))]...)
	return len(b), nil
}

// String returns the first line.
func (o *shortOutput) String() string {
	line, _, _ := strings.Cut(string(*o), "\n")
	return line
}

// addTools installs the package managers or runtimes that workers need into the release, because other servers may lack them.
func (b *build) addTools(ctx context.Context, all managers) error {
	for _, name := range b.request.Tools {
		m := chooseManager(b.ws.project)
		for _, dir := range b.request.Installs {
			if all[dir].name == name {
				m = all[dir]
			}
		}
		if m.name != name {
			m = pkgManager{name: name, pkg: name + "@latest"}
		}
		if !slices.Contains(api.BuildTools(), name) || b.isInstalled(ctx, m, b.env) {
			continue
		}
		if err := b.installTool(ctx, spec.ToolsFolder, b.fitToNode(ctx, m.pkg)); err != nil {
			return fmt.Errorf("the app needs %s; install it on every server, or let npm reach its registry: %w", name, err)
		}
	}
	return nil
}
