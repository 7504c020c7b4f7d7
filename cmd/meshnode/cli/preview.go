package cli

import (
	"cmp"
	"context"
	"flag"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/config"
	"meshnode/node/portable/secrets"
	"meshnode/store/spec"
)

func previewVerb() verb {
	return verb{
		name: "preview", args: "list | delete <name> | set", brief: "list and delete previews, and store their secrets",
		more: []string{
			"meshnode deploy -preview pr-12 creates a preview. It expires a week after its last deploy.",
			"",
			"list           show the previews, with their URLs and passwords",
			"delete <name>  remove one with its databases and files; it may have ended already",
			"set            change what all previews of the project get from their next deploy on",
			"",
			"The project is that of your certificate, or of the current folder.",
		},
		examples: []string{"meshnode preview list", "meshnode preview delete pr-12", "meshnode preview set -secret-env STRIPE_KEY",
			"meshnode preview set -public -keep 72h"},
		declare: func(fs *flag.FlagSet) action {
			p := &previewCommand{target: declareTarget(fs)}
			fs.StringVar(&p.project, "project", "", "`name` the project, instead of that of the current folder")
			fs.Func("secret-env", "`name` with set: store your shell's variable as a secret; NAME- removes it; repeatable",
				func(arg string) error {
					p.secrets = append(p.secrets, arg)
					return nil
				})
			fs.Func("shared-env", "`names` with set: variables and ignored paths that previews may have in common with production",
				func(list string) error {
					p.settings.Shared = append(p.settings.Shared, strings.Split(list, ",")...)
					return nil
				})
			fs.BoolFunc("public", "with set: previews have no password; -public=false gives them one again", func(value string) error {
				isPublic, err := strconv.ParseBool(value)
				p.settings.IsPublic = &isPublic
				return err
			})
			fs.Var(timeFlag{&p.keep}, "keep", "`time` with set: how long a preview lasts after its last deploy (default 168h)")
			return p.dispatch
		},
	}
}

type previewCommand struct {
	*target
	project  string
	secrets  []string // the arguments of -secret-env
	keep     time.Duration
	settings api.PreviewSettingsRequest
	name     string
}

func (p *previewCommand) dispatch(ctx context.Context, c *console, in input) error {
	actions := map[string]func(context.Context, *console, *api.Client) error{"list": p.list, "delete": p.delete, "set": p.set}
	action := cmp.Or(cmp.Or(in.args...), "list")
	err := config.OneOf(action, slices.Sorted(maps.Keys(actions)))
	if err != nil {
		return &usageError{err: err}
	}
	in.args = in.args[min(len(in.args), 1):]
	if action == "delete" {
		if len(in.args) == 0 {
			return usagef("which preview? give its name; see: meshnode preview list")
		}
		p.name, in.args = in.args[0], in.args[1:]
	}
	err = in.noArgs()
	if err != nil {
		return err
	}
	hasSettings := len(p.secrets)+len(p.settings.Shared) > 0 || p.settings.IsPublic != nil || p.keep > 0
	if hasSettings && action != "set" {
		return usagef("-secret-env, -shared-env, -public and -keep are for: meshnode preview set")
	}
	return p.with(c, func(client *api.Client) error { return actions[action](ctx, c, client) })
}

func (p *previewCommand) findProject(ctx context.Context, c *console, client *api.Client) (string, error) {
	limit, err := release.FindLimit(ctx, client)
	if err != nil || p.project != "" || limit != "" {
		return cmp.Or(p.project, limit), err
	}
	found, err := release.FindProject(ctx, c.newCaller(client), "", "")
	return found.Name, err
}

func (p *previewCommand) list(ctx context.Context, c *console, client *api.Client) error {
	all, err := api.Ask(ctx, client, api.OpPreviews, api.None{})
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(preview api.Preview) bool { return p.project != "" && preview.Of != p.project })
	if p.json {
		return c.printJSON(all)
	}
	if len(all) == 0 {
		return c.print("there are no previews; to make one: meshnode deploy -preview <name>")
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return err
	}
	table := layout.NewTable("PROJECT", "PREVIEW", "URL", "PASSWORD", "EXPIRES", "STATE")
	for _, preview := range all {
		table.Row(preview.Of, preview.Name, layout.OrDash(preview.URL), layout.OrDash(preview.Password), utcTime(preview.Expires),
			describePreviewState(status, preview))
	}
	return c.printText(table.String())
}

func describePreviewState(status api.Status, preview api.Preview) string {
	state := "not deployed"
	for _, app := range status.Apps {
		if app.Preview != preview.ID {
			continue
		}
		isShort := !app.Stopped && app.Step == "" && app.Ready+app.Ended < app.Workers
		if isShort || app.RunFailed || app.Step == string(spec.Failed) {
			return "not ready"
		}
		if !app.Database {
			state = "ready"
		}
	}
	return state
}

// previewDeletion is what "preview delete" prints as JSON.
type previewDeletion struct {
	Of      string `json:"of"` // the project
	Name    string `json:"name"`
	Deleted bool   `json:"deleted"` // false if there was no such preview
}

func (p *previewCommand) delete(ctx context.Context, c *console, client *api.Client) error {
	err := appfile.ValidateStage(p.name)
	if err != nil {
		return &usageError{err: err}
	}
	of, err := p.findProject(ctx, c, client)
	if err != nil {
		return err
	}
	deleted, err := api.Ask(ctx, client, api.OpDeletePreview, api.PreviewRequest{Of: of, Name: p.name})
	switch {
	case err != nil:
		return err
	case p.json:
		return c.printJSON(previewDeletion{Of: of, Name: p.name, Deleted: deleted.ID != ""})
	case deleted.ID == "":
		return c.print("%s has no preview %s, so there is nothing to delete", of, p.name)
	}
	return c.print("%s: deleted, with its databases and files", deleted.Project)
}

// readSecrets takes the values of the -secret-env arguments from the shell.
func (p *previewCommand) readSecrets(environ []string) error {
	shell := secrets.ParseEnviron(environ)
	p.settings.Secrets = make(map[string]string)
	for _, arg := range p.secrets {
		name, value, hasValue := strings.Cut(arg, "=")
		removed, isRemoval := strings.CutSuffix(name, "-")
		switch {
		case hasValue:
			p.settings.Secrets[name] = value
		case isRemoval:
			p.settings.Removed = append(p.settings.Removed, removed)
		case shell[name] == "":
			return usagef("-secret-env: your shell has no value for %s; export it first", name)
		default:
			p.settings.Secrets[name] = shell[name]
		}
	}
	return nil
}

func (p *previewCommand) set(ctx context.Context, c *console, client *api.Client) (err error) {
	err = p.readSecrets(c.environ)
	if err != nil {
		return err
	}
	p.settings.Keep = p.keep.Seconds()
	p.settings.Of, err = p.findProject(ctx, c, client)
	if err != nil {
		return err
	}
	s, err := api.Ask(ctx, client, api.OpPreviewSettings, p.settings)
	if err != nil {
		return err
	}
	if p.json {
		return c.printJSON(s)
	}
	access := "has a password"
	if s.IsPublic {
		access = "is public"
	}
	return c.print("from its next deploy on, each preview of %s %s, lasts %s, and has these secrets: %s", s.Of, access,
		formatKeep(spec.Seconds(s.Keep)), cmp.Or(strings.Join(s.Secrets, ", "), "none"))
}

func formatKeep(keep time.Duration) string {
	const day = 24 * time.Hour
	if keep%day == 0 {
		return layout.Plural(int(keep/day), "day")
	}
	return keep.String()
}

// foldPreviews replaces the apps of previews by one line, since they would bury production. A limited certificate sees no others.
func foldPreviews(all []api.AppStatus) (others []api.AppStatus, line string) {
	previews := make(map[string]bool)
	for _, app := range all {
		if app.Preview == "" {
			others = append(others, app)
		} else {
			previews[app.Preview] = true
		}
	}
	if len(others) == 0 || len(previews) == 0 {
		return all, ""
	}
	return others, "and " + layout.Plural(len(previews), "preview") + "; see: meshnode preview list\n"
}
