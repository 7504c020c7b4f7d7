package kinds

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
)

type angularBuild struct {
	Builder, DefaultConfiguration string
	Options                       map[string]any
	Configurations                map[string]map[string]any
}

func detectAngular(d projectDir) (Recipe, error) {
	if !d.usesDefaultStart("@angular/cli") {
		return Recipe{}, nil
	}
	var workspace struct {
		Projects map[string]struct{ Architect struct{ Build angularBuild } }
	}
	_ = json.Unmarshal([]byte(dropComments(project.ReadText(d.dir, "angular.json"))), &workspace) // on error, no project is found
	for _, name := range append([]string{d.findBuildOption("ng ", "build")}, slices.Sorted(maps.Keys(workspace.Projects))...) {
		r := d.readAngularBuild(name, workspace.Projects[name].Architect.Build)
		if r.Script != "" ||
			(r.Root != "" && (d.start != "" || !d.hasServer())) {
			return r, nil
		}
	}
	return Recipe{}, nil
}

func (d projectDir) readAngularBuild(name string, build angularBuild) Recipe {
	options := make(map[string]any)
	maps.Copy(options, build.Options)
	maps.Copy(options, build.Configurations[cmp.Or(d.findBuildOption("ng ", "(?:-c|--configuration)"), build.DefaultConfiguration)])
	folders := map[string]any{"base": "dist/" + name, "browser": "browser", "server": "server"}
	switch output := options["outputPath"].(type) {
	case string:
		folders["base"] = output
	case map[string]any:
		maps.Copy(folders, output)
	}
	asText := func(value any) string { text, _ := value.(string); return text }
	out := cmp.Or(d.findBuildOption("ng ", "--output-path"), asText(folders["base"]))
	r := Recipe{SPA: true, Base: cleanBase(cmp.Or(d.findBuildOption("ng ", "--base-href"), asText(options["baseHref"])))}
	ssr, _ := options["ssr"].(map[string]any)
	if strings.Contains(build.Builder, ":browser") {
		r.Root = path.Clean(out)
	} else if strings.HasSuffix(build.Builder, ":application") {
		r.Root = path.Join(out, asText(folders["browser"]))
	}
	if ssr["entry"] != nil && options["outputMode"] != "static" {
		return Recipe{Script: path.Join(out, asText(folders["server"]), "server.mjs"), Base: r.Base, StaticRoot: r.Root,
			HostsVariable: "NG_ALLOWED_HOSTS"}
	}
	return r
}
