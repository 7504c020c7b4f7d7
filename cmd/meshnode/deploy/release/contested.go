package release

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/store/spec"
)

// maxNamedFiles is the number of files that a refusal names one by one.
const maxNamedFiles = 20

// settleContested stops once for each file that both the app and this release have changed, and stores the answers with the apps.
func (b *builder) settleContested(ctx context.Context, apps []spec.App) error {
	isSupported := b.id.cluster.Level.Supports(feature.FileRules)
	if !isSupported && len(b.Prefers) > 0 {
		return api.Errorf(api.CodeOutdated, "upgrade all servers first: meshnode server upgrade",
			"nothing was changed: not every server knows -prefer-app and -prefer-release")
	}
	if !isSupported {
		return nil
	}

	var answers spec.App
	byAge := func(a, b spec.App) int { return cmp.Compare(a.Modified, b.Modified) }
	for _, app := range slices.SortedFunc(slices.Values(b.siblings), byAge) {
		answers.Prefers = withAnswers(answers.Prefers, app.Prefers)
	}
	answers.Prefers = withAnswers(answers.Prefers, b.Prefers)

	contested, err := b.findContested(ctx, apps)
	if err != nil {
		return err
	}
	asked, err := b.askWhoWins(slices.DeleteFunc(contested, func(name string) bool { return answers.FindPreferred(name) != "" }))
	if err != nil {
		return err
	}

	for i, app := range apps {
		if !app.Bundle.IsZero() {
			apps[i].Prefers = withAnswers(answers.Prefers, asked)
		}
	}
	return nil
}

func withAnswers(old, newer map[string]spec.Side) map[string]spec.Side {
	if len(newer) == 0 {
		return old
	}

	all := maps.Collect(maps.All(old))
	maps.Copy(all, newer)
	return all
}

// findContested asks nothing for a preview, whose data nobody misses, or for files that no server has.
func (b *builder) findContested(ctx context.Context, apps []spec.App) ([]string, error) {
	next := findApp(apps, project.MainApp(apps)).Bundle
	i := slices.IndexFunc(b.siblings, func(app spec.App) bool { return !app.Bundle.IsZero() && !app.IsFileServer() })
	hasNewFiles := i >= 0 && !next.IsZero() && next.Name != b.siblings[i].Bundle.Name
	if !hasNewFiles || b.DryRun || b.IsPreview {
		return nil, nil
	}
	return api.Ask(ctx, b.Client, api.OpContested, next, b.siblings[i].Name)
}

func (b *builder) askWhoWins(contested []string) (map[string]spec.Side, error) {
	if len(contested) == 0 {
		return nil, nil
	}

	problem := "the app and this release have both changed " + spec.DescribePaths(contested)
	for _, side := range []spec.Side{spec.SideApp, spec.SideRelease} {
		if b.Confirm == nil || b.isCI() || !b.Confirm(problem+". Use the "+string(side)+"'s version, now and later?") {
			continue
		}

		answers := make(map[string]spec.Side)
		for _, name := range contested {
			answers[name] = side
		}
		return answers, nil
	}

	paths := contested[:min(len(contested), maxNamedFiles)]
	remedy := "to keep the app's version, add " + formatFlags("-prefer-app", paths) + "; to use the release's, add " +
		formatFlags("-prefer-release", paths)
	if len(contested) > len(paths) {
		remedy += "; do so for each file, or name a folder to answer for all that it will ever have"
	}
	return nil, api.Errorf(api.CodeConflict, remedy, "nothing was changed: %s", problem)
}

func formatFlags(flag string, values []string) string {
	var words []string
	for _, value := range values {
		words = append(words, flag, api.ShellQuote(value))
	}
	return strings.Join(words, " ")
}
