package arch

import (
	"path"
	"slices"
	"strings"
)

var importRules = []rule{{"layers", checkLayers}}

const module = "meshnode"

// component is some packages that may import each other. "x/..." stands for a package and all below it.
type component []string

// layers are in order from the top. A package imports its own component and the layers below it, so the components of one layer
// are independent of each other. Which package may use which library is in confine_test.go.
var layers = [][]component{
	{{"e2e/..."}},
	{{"cmd/..."}},
	{{"node"}},
	{{"node/control/..."}},
	{{"node/workers/..."}, {"node/monitor/..."}, {"node/databases/..."}, {"node/previews"}},
	{{"node/copies/..."}, {"node/traffic/dataplane/..."}, {"node/traffic/visitors"}},
	{{"node/cluster/..."}, {"node/workers/supervisor/..."}},
	{{"node/traffic/address"}, {"node/portable/bundle/..."}, {"node/portable/evidence"}, {"node/workers/logs"},
		{"node/traffic/nameserver"}, {"node/workers/reconcile"}, {"node/telemetry/..."}},
	{{"node/portable/secrets/..."}},
	{{"node/portable/appfile"}},
	{{"node/portable/api/..."}, {"node/portable/config/...", "node/host/..."}, {"node/portable/cron"}},
	{{"node/portable/text/..."}},
	{{"mesh/..."}, {"balancer/..."}, {"store/..."}},
}

// upwardTestImports are what the tests of a package may import from a higher layer.
var upwardTestImports = map[string]string{
	"balancer/tcp": "node/workers/supervisor/nodeipc", // a real Node.js worker
}

// findComponent returns the layer of a package and the index of its component there, or -1 twice. It looks from the bottom, because
// a folder's package stands above those inside it that have a layer of their own.
func findComponent(pkg string) (layer, index int) {
	for layer, components := range slices.Backward(layers) {
		for index, c := range components {
			if under(pkg, c) {
				return layer, index
			}
		}
	}
	return -1, -1
}

func checkLayers(tree *sourceTree) []string {
	var out []string
	for _, s := range tree.sources {
		layer, index := findComponent(s.dir)
		if layer < 0 {
			out = append(out, tree.at(s.file, "the package %s is in no layer", s.dir))
			continue
		}
		for _, i := range s.file.Imports {
			pkg, ours := strings.CutPrefix(pathOf(i), module+"/")
			if !ours || (s.test && upwardTestImports[s.dir] == pkg) {
				continue
			}
			if toLayer, toIndex := findComponent(pkg); toLayer < layer || (toLayer == layer && toIndex != index) {
				out = append(out, tree.at(i, "%s may not import %s, which is not in a layer below it", s.dir, pkg))
			}
		}
	}
	return out
}

// standard reports whether an import path is the standard library's: its first part has no dot, and it is not ours.
func standard(p string) bool {
	first, _, _ := strings.Cut(p, "/")
	return !strings.Contains(first, ".") &&
		first != module &&
		p != "C" &&
		path.Clean(p) == p
}
