package kinds

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/text/hints"
	"meshnode/store/spec"
)

const (
	maxSourceEntries = 5000
	maxSourceBytes   = 128 << 10
)

var (
	sourceNameRE = regexp.MustCompile(`\.[cm]?[jt]sx?$`)
	routeNameRE  = regexp.MustCompile(`^route\.[jt]sx?$`)
	revalidateRE = regexp.MustCompile(`\b(revalidatePath|revalidateTag|updateTag|res\.revalidate)\(`)
	redirectRE   = regexp.MustCompile(`\.redirect\(\s*new URL\([^;]{0,200}?,\s*req(uest)?\.(url|nextUrl)`)
	trustRE      = regexp.MustCompile(`\b(trustHost|AUTH_TRUST_HOST|AUTH_URL)\b`)
	nextAuth5RE  = regexp.MustCompile(`^\W*(5|beta)`)
)

// ListHints names what in the sources in dir will fail without an error at the start, once app runs them.
func ListHints(dir string, app spec.App) (found []string) {
	manifest, _ := project.ReadManifest(dir) // without one, there are no hints
	d := projectDir{dir: dir, Manifest: manifest}
	found = d.listAddressHints(app)
	usesAuth := d.HasDep("@auth/express") || nextAuth5RE.MatchString(d.Deps["next-auth"])
	if usesAuth && app.Variable("AUTH_TRUST_HOST")+app.Variable("AUTH_URL") == "" && d.findSource(sourceNameRE, trustRE) == "" {
		found = append(found, hints.TrustHost)
	}
	if !d.HasDep("next") {
		return found
	}
	file := d.findSource(routeNameRE, redirectRE)
	if file != "" {
		found = append(found, file+" redirects by the request's URL, whose host is localhost in Next.js; "+
			"use redirect('/path') from 'next/navigation'")
	}
	if app.Placement.IsSingle() || strings.Contains(d.readConfig("next.config"), "cacheHandler") {
		return found
	}
	file = d.findSource(sourceNameRE, revalidateRE)
	if file != "" {
		found = append(found, file+" revalidates the cache of only one worker; share it (docs/frameworks.md#nextjs), or add: -total 1")
	}
	return found
}

// findSource returns the first of the project's own files with such a name and text, or "".
func (d projectDir) findSource(name, text *regexp.Regexp) (found string) {
	entries := 0
	_ = fs.WalkDir(os.DirFS(d.dir), ".", func(file string, entry fs.DirEntry, err error) error {
		entries++
		switch {
		case found != "" || entries > maxSourceEntries:
			return fs.SkipAll
		case err != nil:
			return fs.SkipDir
		case entry.IsDir() && file != "." &&
			(entry.Name()[0] == '.' || slices.Contains([]string{"node_modules", "public", "dist", "build"}, entry.Name())):
			return fs.SkipDir
		case name.MatchString(entry.Name()):
			info, err := entry.Info()
			if err == nil && info.Size() <= maxSourceBytes && text.MatchString(project.ReadText(d.dir, file)) {
				found = file
			}
		}
		return nil
	})
	return found
}
