package spec

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	// PreviewPrefix begins the names of the secrets that record previews. The name of the preview's own project follows.
	PreviewPrefix = "preview/"
	// PreviewSettingsPrefix begins the names of the secrets with the settings of a project's previews.
	PreviewSettingsPrefix = "preview-settings/"
	// PullRequestPrefix begins the names of previews that CI may take from any site of its project.
	PullRequestPrefix = "pr-"
	// PreviewIDPrefix begins each Preview.ID.
	PreviewIDPrefix = "preview."
	// PreviewUser is the name that goes with a preview's password.
	PreviewUser = "preview"

	noIndexHeader = "X-Robots-Tag: noindex"
)

// Limits on the logs of each app of a preview.
const (
	previewLogFileBytes = 8 << 20
	previewLogKeep      = 3
	previewLogCapBytes  = 32 << 20
)

var previewID = regexp.MustCompile(`^preview\.[0-9a-f]{12}$`)

// IsPreviewID reports whether a name has the form of Preview.ID, which no project may have.
func IsPreviewID(name string) bool { return previewID.MatchString(name) }

// Preview is a stage that has all it needs, and expires.
type Preview struct {
	Name    string `json:"name"`    // such as pr-12
	Of      string `json:"of"`      // the project that it copies
	Project string `json:"project"` // its own, such as shop-pr-12
	// ID names its folders and its user. No other preview ever has it, so a server knows what it may remove.
	ID       string `json:"id"`
	Password string `json:"password,omitempty"` // of the user `preview`; missing if it is public
}

// IsPreview reports whether the app belongs to a preview, as one of its own or as the service of a database.
func (a App) IsPreview() bool { return a.PreviewID != "" }

// HasPreview reports whether a project is a preview.
func (c *Cluster) HasPreview(project string) bool {
	_, exists := c.Secrets[PreviewPrefix+project]
	return exists
}

// OwnsName reports whether an app of the preview may have that name. All apps share one namespace, of which it gets only this part.
func (p Preview) OwnsName(app string) bool {
	if app == p.Project {
		return true
	}
	short, isQualified := strings.CutPrefix(app, p.Project+"/")
	return isQualified && strings.HasSuffix(short, "-"+p.Name) // without the suffix, the short names of production would be ambiguous
}

// Shape returns an app as the preview runs it: with one worker, the preview's user, and nothing that reaches beyond its folders.
func (p Preview) Shape(app App) App {
	app = app.Clone()
	app.Stage = p.Name
	app.Original = p.Of
	app.PreviewID = p.ID
	app.Project = p.Project
	app.Namespace = ""
	if !app.Bundle.IsZero() {
		app.Bundle.Project = p.ID
	}

	app.Workers = 1
	app.Placement.Total = 1
	app.Process.User = ""
	app.Process.Group = ""
	app.Process.ManagesCluster = false
	delete(app.Env, DatabaseMark)

	app.Restart.Watch = nil
	app.Restart.IgnoreWatch = nil
	app.Logs = Logs{Off: app.Logs.Off, FileBytes: previewLogFileBytes, Keep: previewLogKeep, Cap: previewLogCapBytes}
	app.Web = p.shapeSite(app.Web)
	return app
}

func (p Preview) shapeSite(web Web) Web {
	web.OwnPortOpen = false
	web.Callers = nil
	for _, host := range slices.Clone(web.Hosts) {
		plain := strings.Replace(host, p.Name+".www.", p.Name+".", 1)
		if plain != host && slices.Contains(web.Hosts, plain) {
			web = web.mergeHost(host, plain)
		}
	}
	if !web.IsHTTP() {
		return web
	}
	web.Rules.Headers = withNoIndex(web.Rules.Headers)
	for pattern, location := range web.Locations {
		if len(location.Headers) > 0 || slices.Contains(location.Off, "headers") {
			location.Headers = withNoIndex(location.Headers)
			web.Locations[pattern] = location
		}
	}
	delete(web.Rules.Users, PreviewUser)
	if p.Password != "" {
		users := map[string]string{PreviewUser: p.Password}
		maps.Copy(users, web.Rules.Users)
		web.Rules.Users = users
	}
	return web
}

// mergeHost lets plain stand for its twin with www, which would need a DNS record and a certificate of its own.
func (w Web) mergeHost(twin, plain string) Web {
	w.Hosts = slices.DeleteFunc(w.Hosts, func(host string) bool { return host == twin })
	var kept []Redirect
	for _, r := range w.Redirects {
		from, path, _ := r.SplitFrom()
		leadsToOther := strings.Contains(r.To, "://"+twin) || strings.Contains(r.To, "://"+plain)
		if (from == twin || from == plain) &&
			strings.Trim(path, "/") == "" &&
			leadsToOther {
			continue
		}
		r.From = strings.Replace(r.From, twin, plain, 1)
		r.To = strings.Replace(r.To, "://"+twin, "://"+plain, 1)
		if !slices.ContainsFunc(kept, func(other Redirect) bool { return other.From == r.From }) {
			kept = append(kept, r)
		}
	}
	w.Redirects = kept
	return w
}

// withNoIndex replaces any other rule for that header.
func withNoIndex(rules []string) []string {
	rules = slices.DeleteFunc(rules, func(line string) bool {
		rule, _ := ParseHeaderRule(line) // validation reports it
		return strings.EqualFold(rule.Name, "X-Robots-Tag")
	})
	return append(rules, noIndexHeader)
}

// AsPreviewModel returns what a preview may take from an app of production: how it is run and reached, without any value that the
// operator has given it. The name of its files is hidden too, because that name suffices to deploy them.
func (a App) AsPreviewModel() App {
	model := App{Name: a.Name, Command: a.Command, Dir: a.Dir, Mode: a.Mode, Listen: a.Listen, WaitReady: a.WaitReady, Timeouts: a.Timeouts}
	model.Project = a.Project
	model.Process = Process{Fork: a.Process.Fork, PM2: a.Process.PM2, StopSignal: a.Process.StopSignal, StopMessage: a.Process.StopMessage}
	model.Restart = a.Restart
	model.Health = a.Health
	model.Web = a.Web
	model.Bundle = Bundle{Project: a.Bundle.Project, SharedPaths: a.Bundle.SharedPaths, Build: a.Bundle.Build}
	if !a.Bundle.IsZero() {
		model.Bundle.Name = strings.Repeat("0", len(a.Bundle.Name))
	}
	model = model.Clone()
	model.Web.Rules = model.Web.Rules.withoutValues()
	for pattern, location := range model.Web.Locations {
		location.Rules = location.Rules.withoutValues()
		model.Web.Locations[pattern] = location
	}

	model.Defaults = slices.Clone(a.Defaults)
	model.Env = make(map[string]string)
	for name, value := range a.Env {
		if slices.Contains(a.Defaults, VariableOverride+name) {
			model.Env[name] = value
		}
	}
	return model
}

func (r Rules) withoutValues() Rules {
	return Rules{StripPath: r.StripPath, Allow: r.Allow, Deny: r.Deny, ErrorPages: r.ErrorPages}
}

// WithoutPreviews returns the configuration without the apps and records of previews, which no snapshot keeps.
func (c *Cluster) WithoutPreviews() *Cluster {
	out := *c
	apps := maps.Collect(c.Apps.All())
	maps.DeleteFunc(apps, func(_ string, app App) bool { return app.IsPreview() })
	out.Apps = NewApps(apps)
	out.History = maps.Clone(c.History)
	maps.DeleteFunc(out.History, func(name string, _ []Past) bool { return !out.Apps.Has(name) })
	out.Data = maps.Clone(c.Data)
	maps.DeleteFunc(out.Data, func(folder string, _ map[string][]string) bool { return IsPreviewID(folder) })
	out.Secrets = maps.Clone(c.Secrets)
	maps.DeleteFunc(out.Secrets, func(name string, _ Secret) bool {
		database, isDatabase := ParseDatabaseID(name)
		return strings.HasPrefix(name, PreviewPrefix) || (isDatabase && c.HasPreview(database.Project))
	})
	return &out
}
