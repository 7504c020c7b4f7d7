package kinds

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/store/spec"
)

// ListNeededVariables returns the variables that the framework of an app needs in production, whatever names its command.
func ListNeededVariables(app spec.App) map[string]string {
	manifest, _ := project.ReadManifest(app.Dir) // without one, there is no framework
	d := projectDir{dir: app.Dir, Manifest: manifest}
	needed := make(map[string]string)
	if app.IsFileServer() {
		return needed
	}
	// "nuxt dev" and "nuxt preview" read the file, but the built server does not.
	if d.HasDep("nuxt") && d.hasFile(".env") && d.runs(app, ".output/server/index") {
		needed[spec.EnvFileVariable] = ".env"
	}
	if d.HasDep("@angular/ssr") && len(app.Web.Hosts) > 0 {
		needed["NG_ALLOWED_HOSTS"] = strings.Join(app.Web.Hosts, ",")
	}
	// The adapter assumes HTTPS, and so refuses the forms of a site without it.
	if d.HasDep("@sveltejs/adapter-node") &&
		app.Web.IsHTTP() &&
		!usesHTTPS(app) &&
		!app.SetsVariable("ORIGIN") {
		needed["PROTOCOL_HEADER"] = "x-forwarded-proto"
	}
	return needed
}

func usesHTTPS(app spec.App) bool { return len(app.Web.Hosts) > 0 && app.Web.TLS != spec.TLSOff }

// runs reports whether the app's command names a file, also by a script of package.json.
func (d projectDir) runs(app spec.App, file string) bool {
	return slices.ContainsFunc(d.listCommands(strings.Join(app.Command, " ")), func(command string) bool {
		return strings.Contains(command, file)
	})
}

var (
	// Astro has ignored the request's host since 5.14, unless this list allows it.
	oldAstroRE    = regexp.MustCompile(`^[\^~]?[1-4]\.|^~?5\.(\d|1[0-3])\.`)
	literalListRE = regexp.MustCompile(`allowedDomains\s*:\s*\[(\s*\{(\s*\w+\s*:\s*['"][^'"*]*['"]\s*,?)+\s*\}\s*,?)*\s*\]`)
	nextAuth4RE   = regexp.MustCompile(`^\W*[34]\b`)
)

// listAddressHints names the line that tells a framework its public address, where no variable of meshnode can.
func (d projectDir) listAddressHints(app spec.App) (found []string) {
	hosts, scheme := app.Web.Hosts, "http://"
	if len(hosts) == 0 {
		hosts = []string{"YOUR-HOST"}
	} else if usesHTTPS(app) {
		scheme = "https://"
	}
	if d.HasDep("@astrojs/node") && !oldAstroRE.MatchString(d.Deps["astro"]+d.DevDeps["astro"]) && d.astroLacksHost(app.Web.Hosts) {
		var entries []string
		for _, host := range hosts {
			entries = append(entries, fmt.Sprintf("{ hostname: '%s' }", strings.Replace(host, "*", "**", 1)))
		}
		found = append(found, "Astro takes its address for localhost, and so refuses the site's own forms; add to astro.config, "+
			"and deploy again: security: { allowedDomains: ["+strings.Join(entries, ", ")+"] }")
	}
	if nextAuth4RE.MatchString(d.Deps["next-auth"]) && !app.SetsVariable("NEXTAUTH_URL") && !app.SetsVariable("AUTH_TRUST_HOST") &&
		!d.hasPublicURL("NEXTAUTH_URL") {
		found = append(found, "NextAuth.js sends visitors to localhost until it knows its address; add: -env NEXTAUTH_URL="+scheme+hosts[0])
	}
	return found
}

// astroLacksHost is false for a list that has patterns or is computed.
func (d projectDir) astroLacksHost(hosts []string) bool {
	config := d.readConfig("astro.config")
	if !strings.Contains(config, "allowedDomains") {
		return true
	}
	list := strings.ReplaceAll(literalListRE.FindString(config), `"`, "'")
	return list != "" && slices.ContainsFunc(hosts, func(host string) bool { return !strings.Contains(list, "'"+host+"'") })
}

// hasPublicURL reports whether the first env file that sets a variable gives it an address other than a developer's.
func (d projectDir) hasPublicURL(name string) bool {
	for _, file := range project.ListDotenvFiles() {
		if value, isSet := project.ReadEnvFile(d.dir, file)[name]; isSet {
			return !strings.Contains(value, "//localhost") && !strings.Contains(value, "//127.")
		}
	}
	return false
}
