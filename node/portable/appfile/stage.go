package appfile

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"

	"meshnode/store/spec"
)

var stageName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]*[a-z0-9])?$`)

const maxStageName = 40

// ValidateStage checks the name of a stage, a separate copy of a project such as "staging". The name becomes part of host names.
func ValidateStage(stage string) error {
	if !stageName.MatchString(stage) || len(stage) > maxStageName {
		return fmt.Errorf("%q cannot name a stage; use up to %d of a-z, 0-9 and -, like staging", clip(stage), maxStageName)
	}
	return nil
}

// StagedName returns the name of an app in a stage. append_env_to_name may have added the suffix already.
func StagedName(name, stage string) string {
	if stage == "" {
		return name
	}
	return strings.TrimSuffix(name, "-"+stage) + "-" + stage
}

// CopyForStage returns a copy of app with the stage's own name, namespace and hosts. original is the running app being copied, if any.
func CopyForStage(app, original spec.App, stage string) (spec.App, error) {
	app = app.Clone()
	app.Name = StagedName(app.Name, stage)
	if app.Namespace != "" {
		app.Namespace = StagedName(app.Namespace, stage)
	}
	if len(app.Web.Hosts) == 0 && len(app.Web.Paths) > 0 {
		return app, fmt.Errorf("%s has paths and no hosts, so it would take the original app's requests; give it hosts", app.Name)
	}
	for i, r := range app.Web.Redirects {
		app.Web.Redirects[i] = stagedRedirect(r, app.Web.Hosts, stage)
	}
	for i, host := range app.Web.Hosts {
		app.Web.Hosts[i] = spec.StagedHost(host, stage)
	}
	if len(app.Web.Hosts) > 0 {
		return withoutOwnPorts(app), nil
	}
	for _, addr := range app.Listen {
		if slices.Contains(original.Listen, addr) {
			return app, fmt.Errorf("%s would need the address %s, which %s has; give it hosts, or a port that depends on the environment",
				app.Name, addr, original.Name)
		}
	}
	return app, nil
}

// stagedRedirect keeps a redirect between the app's own hosts within the stage.
func stagedRedirect(r spec.Redirect, hosts []string, stage string) spec.Redirect {
	if host, _, _ := r.SplitFrom(); host != "" {
		r.From = spec.StagedHost(host, stage) + strings.TrimPrefix(r.From, host)
	}
	if scheme, rest, absolute := strings.Cut(r.To, "://"); absolute {
		if host, _, _ := strings.Cut(rest, "/"); slices.Contains(hosts, host) {
			r.To = scheme + "://" + stage + "." + rest
		}
	}
	return r
}

// WithSharedPort lets a Node.js app of a preview do without its port: the calls of its own project to that port still reach it.
func WithSharedPort(app spec.App) spec.App {
	if !StartsNode(app.Command) || app.Mode == spec.ModePort || app.Mode == spec.ModeSocket {
		return app
	}
	return withoutOwnPorts(app.Clone())
}

// withoutOwnPorts removes the listen addresses, which the original app keeps. A Node.js worker still gets its PORT variable.
func withoutOwnPorts(app spec.App) spec.App {
	_, isSet := app.Env["PORT"]
	if _, isSecret := app.Process.SecretEnv["PORT"]; len(app.Listen) > 0 &&
		StartsNode(app.Command) &&
		!isSet &&
		!isSecret &&
		app.Mode != spec.ModePort &&
		app.Mode != spec.ModeSocket {
		if _, port, err := net.SplitHostPort(app.Listen[0]); err == nil {
			app = app.WithSetting(spec.VariableOverride+"PORT", spec.App{Env: map[string]string{"PORT": port}})
		}
	}
	app.Listen, app.Clients.ProxyProtocol = nil,
		slices.DeleteFunc(app.Clients.ProxyProtocol, func(a string) bool { return a != spec.AllAddresses })
	return app
}
