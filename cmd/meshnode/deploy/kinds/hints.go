package kinds

import (
	"regexp"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/text/hints"
	"meshnode/store/spec"
)

var (
	routeNameRE = regexp.MustCompile(`^route\.[jt]sx?$`)
	redirectRE  = regexp.MustCompile(`\.redirect\(\s*new URL\([^;]{0,200}?,\s*req(uest)?\.(url|nextUrl)`)
	trustRE     = regexp.MustCompile(`\b(trustHost|AUTH_TRUST_HOST|AUTH_URL)\b`)
	nextAuth5RE = regexp.MustCompile(`^\W*(5|beta)`)
)

// ListHints names what in the sources in dir will fail without an error at the start, once app runs them.
func ListHints(dir string, app spec.App) (found []string) {
	manifest, _ := project.ReadManifest(dir) // without one, there are no hints
	d := projectDir{dir: dir, Manifest: manifest}
	found = d.listAddressHints(app)
	usesAuth := d.HasDep("@auth/express") || nextAuth5RE.MatchString(d.Deps["next-auth"])
	isTrusted := app.Variable("AUTH_TRUST_HOST")+app.Variable("AUTH_URL") != ""
	if usesAuth && !isTrusted && project.FindSource(dir, project.SourceNameRE, trustRE) == "" {
		found = append(found, hints.TrustHost)
	}
	if !d.HasDep("next") {
		return found
	}
	file := project.FindSource(dir, routeNameRE, redirectRE)
	if file != "" {
		found = append(found, file+" redirects by the request's URL, whose host is localhost in Next.js; "+
			"use redirect('/path') from 'next/navigation'")
	}
	return found
}
