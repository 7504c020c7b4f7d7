package cli

import (
	"context"
	"flag"
	"slices"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

func scaleVerb() verb {
	return verb{
		name: "scale", args: "<app|namespace|/regex/>|all <n>|+<n>|-<n>|max", brief: "set how many workers an app has on each server",
		more: []string{"max is one worker per usable CPU core. The next deploy of an app file restores its number.",
			"For an app with a total, such as one worker that meshnode has chosen, the number is that total."},
		examples: []string{"meshnode scale api 4", "meshnode scale api +2", "meshnode scale api max"},
		declare: func(fs *flag.FlagSet) action {
			f := declareChange(fs)
			f.declareSplitData(fs)
			return func(ctx context.Context, c *console, in input) error {
				args := append(in.args, in.after...)
				if len(args) != 2 {
					return usagef("give an app and a number of workers: meshnode scale api 4")
				}
				workers, err := parseScale(args[1])
				if err != nil {
					return err
				}
				return changeNamed(f, &fileFlags{}, appVerb{
					prepare: func(ctx context.Context, c *console, client *api.Client, apps []string) error {
						return f.checkScaling(ctx, c, client, apps, workers)
					},
					Operation: rollout.Operation{AnyRelease: true,
						Send: func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
							return api.Ask(ctx, client, api.OpScale, api.ScaleRequest{Workers: workers}, name)
						}},
				})(ctx, c, input{args: args[:1]})
			}
		},
	}
}

// checkScaling refuses to split an app's data, and warns if it leaves files behind or gets several workers against the evidence.
func (f *changeFlags) checkScaling(ctx context.Context, c *console, client *api.Client, names []string, workers string) error {
	have, err := client.Apps(ctx, names)
	if err != nil {
		return err
	}
	var apps []spec.App
	for _, name := range names {
		if !have[name].Bundle.IsZero() {
			apps = append(apps, predictScaling(have[name], workers))
		}
	}
	isShrinking := strings.HasPrefix(workers, "-") || !slices.ContainsFunc(apps, func(app spec.App) bool {
		return app.Placement.Total == 0 || app.Placement.Total > have[app.Name].Placement.Total
	})
	_, err = c.newCaller(client).MakePlan(ctx, have, apps, planning.Options{LeaveFiles: isShrinking, SplitData: f.splitData})
	if err != nil || isShrinking || workers == "1" {
		return err
	}
	for _, app := range apps {
		c.newCaller(client).WarnOfState(ctx, app, spec.App{}, false)
	}
	return nil
}

// predictScaling returns an app as the node will scale it. A relative number of workers on each server is taken for several.
func predictScaling(app spec.App, workers string) spec.App {
	n, _ := strconv.Atoi(workers) // 0 for max
	isRelative := strings.ContainsAny(workers, "+-")
	switch {
	case workers == "max" && app.IsLimited():
		app = evidence.Withdraw(app)
		app.Workers = 0
	case workers == "max" && app.Placement.Total > 0: // the node refuses this
	case app.Placement.Total > 0 && isRelative:
		app.Placement.Total = max(app.Placement.Total+n, 1)
	case app.Placement.Total > 0:
		app.Placement.Total = n
	case isRelative:
		app.Workers = 0
	default:
		app.Workers = n
	}
	return app
}

// parseScale checks a number of workers and returns its plain form.
func parseScale(word string) (string, error) {
	if strings.EqualFold(word, "max") {
		return "max", nil
	}
	n, err := strconv.Atoi(word)
	relative := strings.HasPrefix(word, "+") || strings.HasPrefix(word, "-")
	switch {
	case err != nil:
		return "", usagef("%q is not a valid number of workers; give one like 4, +2, -2 or max", word)
	case n > spec.MaxWorkers || n < -spec.MaxWorkers:
		return "", usagef("%s exceeds the limit of %d workers per server", word, spec.MaxWorkers)
	case n == 0 && relative:
		return "", usagef("%q changes nothing; give one like +2", word)
	case n == 0:
		return "", usagef("cannot scale to 0 workers; to stop the app: meshnode stop")
	case relative && n > 0:
		return "+" + strconv.Itoa(n), nil
	}
	return strconv.Itoa(n), nil
}
