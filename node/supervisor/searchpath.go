package supervisor

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// ListToolFolders returns the folders of a release that come first in PATH: node_modules/.bin from dir up to top, as under npm run, and
// then those of what a server has added. They need not exist.
func ListToolFolders(top, dir string) (folders []string) {
	if top == "" {
		return nil
	}
	for ; strings.HasPrefix(dir, top+"/"); dir = filepath.Dir(dir) {
		folders = append(folders, filepath.Join(dir, "node_modules/.bin"))
	}
	return append(folders, filepath.Join(top, "node_modules/.bin"), filepath.Join(top, spec.ToolsFolder, "node_modules/.bin"),
		filepath.Join(top, spec.NodeFolder, "bin"))
}

// FindToolFolders is ListToolFolders without those that do not exist.
func FindToolFolders(top, dir string) []string {
	return slices.DeleteFunc(ListToolFolders(top, dir), func(folder string) bool {
		_, err := os.Stat(folder)
		return err != nil
	})
}

// findTool returns the path of a program in one of some folders; else its name.
func findTool(name string, folders []string) string {
	for _, folder := range folders {
		path := filepath.Join(folder, name)
		if info, err := os.Stat(path); err == nil && info.Mode()&0o111 != 0 && !strings.Contains(name, "/") && name != Self {
			return path
		}
	}
	return name
}
