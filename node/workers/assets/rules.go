package assets

import (
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/bundle"
)

// rule gives the files of a folder their URLs.
type rule struct {
	prefix, dir string
	kind        ruleKind
}

type ruleKind int

const (
	rootRule ruleKind = iota
	namedRule
	frameworkRule
)

// build is the output of a framework in a bundle.
type build struct {
	framework
	dir string
}

// recognizeBuilds returns the folders of a layout that hold the build of a known framework.
func recognizeBuilds(index bundle.Index, layout api.AssetLayout) (found []build) {
	for _, dir := range layout.Builds {
		for _, f := range frameworks() {
			if slices.ContainsFunc(index.Files, func(file bundle.File) bool { return f.isMarker(file.Path, dir) }) {
				found = append(found, build{f, dir})
			}
		}
	}
	return found
}

func (f framework) isMarker(file, dir string) bool {
	inside, ok := below(file, dir)
	return ok && slices.ContainsFunc(f.markers, func(pattern string) bool {
		matches, _ := path.Match(pattern, inside) // the patterns are valid
		return matches
	})
}

// listRules returns the public folders of a bundle. Those that the user has named come first.
func listRules(ctx context.Context, b *openBundle, layout api.AssetLayout) (rules []rule, err error) {
	for _, prefix := range slices.Sorted(maps.Keys(layout.Folders)) {
		rules = append(rules, rule{prefix, layout.Folders[prefix], namedRule})
	}
	if layout.Root != "" {
		rules = append(rules, rule{"/", layout.Root, rootRule})
	}
	for _, found := range recognizeBuilds(b.index, layout) {
		bases := []string{""}
		if found.output == nextOutput {
			if bases, err = readNextBases(ctx, b, found.dir); err != nil {
				return nil, err
			}
		}
		for _, base := range bases {
			rules = append(rules, rule{path.Join("/", base, found.prefix), path.Join(found.dir, found.public), frameworkRule})
		}
	}
	return rules, nil
}

// readNextBases returns the paths below which a build of Next.js serves /_next (next/dist/lib/load-custom-routes.js).
func readNextBases(ctx context.Context, b *openBundle, dir string) ([]string, error) {
	text, err := b.readSmallFile(ctx, path.Join(dir, "required-server-files.json"))
	if err != nil {
		return nil, err
	}
	var file struct {
		Config struct {
			BasePath    string `json:"basePath"`
			AssetPrefix string `json:"assetPrefix"`
		} `json:"config"`
	}
	_ = json.Unmarshal(text, &file) // without it, the defaults hold
	bases := []string{file.Config.BasePath}
	if u, err := url.Parse(file.Config.AssetPrefix); err == nil && strings.Trim(u.Path, "/") != "" {
		bases = append(bases, u.Path)
	}
	return bases, nil
}
