package supervisor

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// ListToolFolders returns the folders of a release to prepend to PATH: node_modules/.bin from dir up to root, as npm run does, then the
// folders of the tools and the Node.js that the server has added. They need not exist.
func ListToolFolders(root, dir string) (folders []string) {
	if root == "" {
		return nil
	}
	for ; strings.HasPrefix(dir, root+"/"); dir = filepath.Dir(dir) {
		folders = append(folders, filepath.Join(dir, "node_modules/.bin"))
	}
	return append(folders, filepath.Join(root, "node_modules/.bin"), filepath.Join(root, spec.ToolsFolder, "node_modules/.bin"),
		filepath.Join(root, spec.NodeFolder, "bin"))
}

// FindToolFolders is like ListToolFolders but returns only existing folders.
func FindToolFolders(root, dir string) []string {
	return slices.DeleteFunc(ListToolFolders(root, dir), func(folder string) bool {
		_, err := os.Stat(folder)
		return err != nil
	})
}

// findTool returns the path of the named executable in folders. It returns name unchanged if there is none, or for meshnode itself (Self).
func findTool(name string, folders []string) string {
	for _, folder := range folders {
		path := filepath.Join(folder, name)
		if info, err := os.Stat(path); err == nil &&
			info.Mode()&0o111 != 0 &&
			!strings.Contains(name, "/") &&
			name != Self {
			return path
		}
	}
	return name
}
