package kinds

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/trial"
	"meshnode/store/spec"
)

// FallbackVariable names the page of a single-page app to the file server.
const FallbackVariable = "PM2_SERVE_HOMEPAGE"

// AddVariables returns app with the variables that the recipe needs. old is its previous version.
func (r Recipe) AddVariables(app, old spec.App) spec.App {
	env := make(map[string]string)
	maps.Copy(env, app.Env)
	if r.SPA && r.Fallback != "" && r.Fallback != cmp.Or(env[FallbackVariable], "index.html") {
		env[FallbackVariable], app.Env = r.Fallback, env
	}
	listed := app.Variable(r.HostsVariable)
	if r.HostsVariable != "" &&
		len(app.Web.Hosts) > 0 &&
		(listed == "" || listed == strings.Join(old.Web.Hosts, ",")) {
		env[r.HostsVariable], app.Env = strings.Join(app.Web.Hosts, ","), env
	}
	return app
}

// DetectForAppFile is Detect with the checks that a deploy makes of a guess. Deploys trust what an app file says.
func DetectForAppFile(dir string) (Recipe, error) {
	r, err := Detect(dir)
	if err = cmp.Or(err, r.CheckMainLine()); err != nil {
		return Recipe{Notes: r.Notes, Others: r.Others}, err
	} else if r.Root == "" {
		return r, nil
	}
	result, err := trial.TryFolder(dir,
		api.FilesTrial{Root: r.Root, IsBuilt: project.HasBuildScript(dir), Base: r.Base, Fallback: r.Fallback}, nil)
	if err == nil && len(result.Faults) > 0 && result.Faults[0].IsPrivateFile() {
		err = fmt.Errorf("%s, which a static site would publish", result.Faults[0])
	}
	if err != nil {
		r.Root = ""
	}
	r.Base = cmp.Or(r.Base, result.Base)
	return r, err
}
