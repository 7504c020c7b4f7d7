package release

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
)

// source says where a project's apps are described.
type source struct {
	Request
	caller Caller // its Dir is the project's folder
	// name is the app file or the script; empty if what runs is to be detected.
	name          string
	isFile        bool
	isFolderNamed bool // the request names the folder, so no other is deployed

	pm2File       *kinds.PM2File // the command by which the project gives the app file to PM2, if any
	hasUsualFile  bool           // an app file would be used without that command too
	scriptProject string         // the project that has run this folder without an app file, if any

	answers map[string]bool // see settler
	preview *api.Preview
	stdin   bytes.Buffer // what has been read of an app file on standard input
	server  *api.Builder // cached by fetchBuilderInfo
}

func locate(ctx context.Context, c Caller, request Request) (*source, error) {
	s := &source{Request: request, caller: c, name: request.Target, answers: make(map[string]bool)}
	info, err := os.Stat(c.absPath(s.name))
	if s.name != "" && err == nil && info.IsDir() {
		s.caller.Dir, s.name, s.isFolderNamed = c.absPath(s.name), "", true
	}
	if s.name == "" && s.Args == nil {
		s.name = s.caller.FindAppFile()
	}
	if s.name == "" && s.Args == nil && s.Options.Root() == "" {
		s.caller.Dir, err = findWorkspaceApp(ctx, c, s.caller.Dir)
		if err != nil {
			return nil, err
		}
		s.name = s.caller.FindAppFile()
	}
	s.followPM2File(ctx)
	s.isFile = s.name != "" && appfile.Is(s.name)
	if !s.isFile && s.Only != "" {
		return nil, usagef("-only needs an app file, like ecosystem.config.js")
	}
	return s, nil
}

func (s *source) buildCommandOr(fallback string) string {
	if s.Build != nil {
		return *s.Build
	}
	return fallback
}

// findWorkspaceApp returns the folder of the app to deploy in a workspace (monorepo), or root if root itself was deployed before.
func findWorkspaceApp(ctx context.Context, c Caller, root string) (string, error) {
	dir, err := kinds.FindApp(root)
	if dir == root {
		return root, nil
	}
	deployed, _ := identity.FindDeployedApps(ctx, c.Client, identity.Query{Dir: root}) // the next request reports an unreachable node
	if len(deployed) > 0 && project.Origin(root) != project.Origin(cmp.Or(dir, root+"/app")) {
		return root, nil
	}
	if err != nil {
		return root, UsageError{err}
	}
	c.Logf("the app of this workspace is %s; for another one, name its folder", strings.TrimPrefix(dir, root+"/"))
	return dir, nil
}

// FindAppFile returns the app file in this folder that has one of the usual names, or "". Others are not read, and it says so.
func (c Caller) FindAppFile() string {
	var found []string
	entries, _ := os.ReadDir(c.Dir) // in a folder that cannot be listed, the usual spelling is still found
	for _, usual := range appfile.Names() {
		spellings := []string{usual}
		for _, e := range entries {
			if e.Name() != usual && strings.EqualFold(e.Name(), usual) {
				spellings = append(spellings, e.Name())
			}
		}
		for _, name := range spellings {
			if stat.IsRegular(filepath.Join(c.Dir, name)) {
				found = append(found, name)
			}
		}
	}
	if len(found) == 0 {
		return ""
	}
	if len(found) > 1 {
		c.Logf("warning: using %s and ignoring %s; to use another file, name it", found[0], strings.Join(found[1:], ", "))
	}
	return found[0]
}
