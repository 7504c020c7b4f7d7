package cli

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
)

func releasesVerb() verb {
	return verb{
		name: "releases", args: "<app>", brief: "list an app's releases, with their changes and outcomes",
		examples: []string{"meshnode releases api", "meshnode releases api -json"},
		declare: func(fs *flag.FlagSet) action {
			t := declareTarget(fs)
			return func(ctx context.Context, c *console, in input) error {
				app, err := in.oneApp()
				if err == nil && app == "" {
					err = usagef("which app? give its name")
				}
				if err != nil {
					return err
				}
				return t.with(c, func(client *api.Client) error {
					app, err := oneNamed(ctx, client, app)
					if err != nil {
						return err
					}
					list, err := api.Ask(ctx, client, api.OpReleases, api.None{}, app)
					switch {
					case err != nil:
						return err
					case t.json:
						return c.printJSON(list)
					}
					return c.printText(releasesText(app, list, c.width))
				})
			}
		},
	}
}

func releasesText(app string, list []api.Release, width int) string {
	t := layout.NewTable(">RELEASE", "SINCE", "STATE", "CHANGED", "DEPLOYED", "COMMAND")
	for i, r := range list {
		since := "-"
		if !r.Since.IsZero() {
			since = r.Since.UTC().Format(time.DateTime + " UTC")
		}
		t.Row(fmt.Sprint(r.Release), since, releaseState(r), changedText(r, i == len(list)-1), deployedBy(r), commandText(r.Command))
	}
	var b strings.Builder
	b.WriteString(t.Fit(width, "COMMAND").String())
	isCut := func(r api.Release) bool { return r.Same == 0 && len(r.Changed) > maxChanged }
	if slices.ContainsFunc(list[:max(len(list)-1, 0)], isCut) { // the oldest shows no changes
		fmt.Fprintf(&b, "all changes: meshnode releases %s -json\n", api.ShellQuote(app))
	}
	for _, r := range list {
		if r.Refusal != nil && r.Refusal.IsJob {
			fmt.Fprintf(&b, "release %d has failed: %s\n", r.Release, r.Refusal.Reason)
		} else if r.Refusal != nil {
			fmt.Fprintf(&b, "release %d was %s: %s\n", r.Release, releaseState(r), r.Refusal.Reason)
		}
	}
	return b.String()
}

func releaseState(r api.Release) string {
	switch {
	case r.Refusal != nil && r.Refusal.IsJob:
		return "failed on " + r.Refusal.Node
	case r.Refusal != nil && r.Refusal.Node != "":
		return "refused on " + r.Refusal.Node
	case r.Rollout != nil:
		return "rolling out, " + rolloutText(*r.Rollout)
	}
	return r.State
}

// rolloutText says how far a release has come.
func rolloutText(r api.Rollout) string {
	text := fmt.Sprintf("%d of %s done", r.Done, layout.Plural(r.Nodes, "node"))
	if r.Held {
		return text + ", waits for promote"
	}
	if r.Node != "" {
		text = "at " + r.Node + ", " + text
	}
	return text
}

// deployedBy says what came with a release; "-" where its files lay on the servers.
func deployedBy(r api.Release) string {
	if r.Deployed == nil {
		return "-"
	}
	return deployedText(*r.Deployed)
}

func deployedText(d api.Deployed) string {
	text := layout.HumanBytes(uint64(d.Bytes))
	if d.Revision != "" {
		text = d.Revision + ", " + text
	}
	if d.By != "" {
		text += " by " + d.By
	}
	return text
}

// maxChanged is how many changed fields are named.
const maxChanged = 4

func changedText(r api.Release, oldest bool) string {
	switch {
	case oldest:
		return "-"
	case r.Same != 0:
		return fmt.Sprintf("as release %d", r.Same)
	case len(r.Changed) == 0:
		return "new processes"
	case len(r.Changed) > maxChanged:
		return fmt.Sprintf("%s and %d more", strings.Join(r.Changed[:maxChanged], ","), len(r.Changed)-maxChanged)
	}
	return strings.Join(r.Changed, ",")
}
