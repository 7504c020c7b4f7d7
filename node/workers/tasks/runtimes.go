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

// nodeArchives is the folder beside the workspaces that has downloads of Node.js. No project's folder begins with a dot.
const nodeArchives = ".nodejs"

// chooseNode fetches the Node.js that the project asks for. If that fails, the server's is used, with a note.
func (b *build) chooseNode(ctx context.Context) {
	ranges := b.request.NodeRanges
	if len(ranges) == 0 {
		return
	}
	mirror := nodejs.Mirror{URL: b.o.Cluster.State().Setting(spec.SettingNodeMirror),
		Cache: filepath.Join(b.o.Folder, buildsFolder, nodeArchives)}
	err := fmt.Errorf("%s is %s", spec.SettingNodeMirror, spec.NoMirror)
	if mirror.URL != spec.NoMirror {
		b.node, err = mirror.Fetch(ctx, ranges)
	}
	if err != nil {
		b.notes = append(b.notes, fmt.Sprintf("the project asks for Node.js %s, and runs on the servers' %s: %v; see: meshnode help set",
			ranges[0], b.boundNodeVersion(ctx), err))
		return
	}
	b.say("the project asks for Node.js %s, so the release gets %s", ranges[0], b.node.Version)
}

func (b *build) addNode() error {
	root, err := os.OpenRoot(b.space.project)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.RemoveAll(spec.ToolsFolder); err != nil || b.node.Version == "" {
		return err
	}
	return b.node.Unpack(root, spec.NodeFolder, b.space.state.Owner)
}

// addTools puts the programs that workers need into the release, because other servers may lack them.
func (b *build) addTools(ctx context.Context, all managers) error {
	for _, name := range b.request.Tools {
		m := chooseManager(b.space.project)
		for _, dir := range b.request.Installs {
			if all[dir].name == name {
				m = all[dir]
			}
		}
		if m.name != name {
			m = manager{name: name, release: name + "@latest"}
		}
		if _, err := findProgram(name, "/", b.env); err == nil && !m.pinned || !slices.Contains(api.BuildTools(), name) {
			continue
		}
		if err := b.runStep(ctx, ".", manager{}, installTool(spec.ToolsFolder, m.release)); err != nil {
			return fmt.Errorf("the app needs %s; install it on every server, or let npm reach its registry: %w", name, err)
		}
	}
	return nil
}

// installTool is the line that installs a package of npm into a folder.
func installTool(folder, release string) string {
	return strings.Join([]string{"npm install --no-audit --no-fund --prefix", api.Word(folder), api.Word(release)}, " ")
}
