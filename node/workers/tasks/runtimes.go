package tasks

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/workers/nodejs"
	"meshnode/store/spec"
)

// nodeCacheFolder holds Node.js downloads next to the projects' build folders, whose names never begin with a dot.
const nodeCacheFolder = ".nodejs"

// chooseNode fetches the Node.js version that the project requires. On failure, the build uses the server's Node.js and adds a note.
func (b *build) chooseNode(ctx context.Context) {
	ranges := b.request.NodeRanges
	if len(ranges) == 0 {
		return
	}
	mirror := nodejs.Mirror{URL: b.opts.Cluster.State().Setting(spec.SettingNodeMirror),
		Cache: filepath.Join(b.opts.Folder, buildsFolder, nodeCacheFolder)}
	err := fmt.Errorf("%s is %s", spec.SettingNodeMirror, spec.NoMirror)
	if mirror.URL != spec.NoMirror {
		b.node, err = mirror.Fetch(ctx, ranges)
	}
	if err != nil {
		b.notes = append(b.notes,
			fmt.Sprintf("the project asks for Node.js %s, and runs on the servers' %s: %v; see node_mirror in: meshnode help set",
				ranges[0], b.systemNodeVersion(ctx), err))
		return
	}
	b.printLine("the project asks for Node.js %s, so the release gets %s", ranges[0], b.node.Version)
}

func (b *build) addNode() error {
	root, err := os.OpenRoot(b.ws.project)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.RemoveAll(spec.ToolsFolder); err != nil || b.node.Version == "" {
		return err
	}
	return b.node.Unpack(root, spec.NodeFolder, b.ws.state.Owner)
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
		if _, err := findProgram(name, "/", b.env); err == nil && !m.pinned || !slices.Contains(api.BuildTools(), name) {
			continue
		}
		if err := b.runShell(ctx, ".", pkgManager{}, npmInstallCommand(spec.ToolsFolder, m.pkg)); err != nil {
			return fmt.Errorf("the app needs %s; install it on every server, or let npm reach its registry: %w", name, err)
		}
	}
	return nil
}

func npmInstallCommand(folder, pkg string) string {
	return strings.Join([]string{"npm install --no-audit --no-fund --prefix", api.ShellQuote(folder), api.ShellQuote(pkg)}, " ")
}
