package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"meshnode/cmd/meshnode/layout"
	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
	"meshnode/node/text/foldername"
	"meshnode/store/spec"
)

// resealSecrets seals the secrets of a snapshot with the cluster's present key, in place. It returns those that no key opens.
func resealSecrets(ctx context.Context, client *api.Client, o Options, from *spec.Cluster, records api.RestoredRecords) (
	closed []api.SealedText, err error,
) {
	var request api.ResealRequest
	if request.FormerKey, err = o.ReadFormerKey(); err != nil {
		return nil, err
	}
	var texts []api.SealedText
	for name, app := range from.Apps.All() {
		app, _ = from.For(app, "")
		for _, variable := range slices.Sorted(maps.Keys(app.Process.SecretEnv)) {
			texts = append(texts, api.SealedText{App: name, Name: variable, Text: app.Process.SecretEnv[variable]})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(records.Secrets)) {
		texts = append(texts, api.SealedText{Name: name, Text: records.Secrets[name].Text})
	}
	for part := range slices.Chunk(texts, api.MaxBlob/spec.MaxAppBytes-1) {
		request.Texts = part
		answer, err := api.Ask(ctx, client, api.OpReseal, request)
		if api.IsUnknownRoute(err) && request.FormerKey == "" { // an older server refuses each of them later
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		for _, t := range answer {
			app, _ := from.For(from.Apps.Named(t.App), "")
			switch record := records.Secrets[t.Name]; {
			case t.Text == "":
				closed = append(closed, t)
			case t.App != "":
				app.Process.SecretEnv[t.Name] = t.Text // only this command has the snapshot's state
			default:
				record.Text = t.Text
				records.Secrets[t.Name] = record
			}
		}
	}
	return closed, nil
}

// leaveOutClosed takes the apps and records whose secrets cannot be opened out of a restore, and returns the gaps.
func (r *Plan) leaveOutClosed(closed []api.SealedText) (gaps []string) {
	for _, t := range closed {
		if t.App == "" {
			delete(r.records.Secrets, t.Name)
			gaps = append(gaps, t.Name+" is sealed with another cluster key")
			continue
		}
		r.apps = slices.DeleteFunc(r.apps, func(c rollout.Change) bool { return c.App == t.App })
		gaps = append(gaps, fmt.Sprintf("%s is left as it is, because its secret %s is sealed with another cluster key", t.App, t.Name))
	}
	return gaps
}

func errClosedSecrets(closed []api.SealedText) error {
	what := closed[0].Name
	if closed[0].App != "" {
		what += " of " + closed[0].App
	}
	return api.Errorf(api.CodeConflict, "give the cluster key of that time with -key-file, or restore the rest with -partial",
		"nothing was changed: another cluster key has sealed %s of the snapshot, such as %s", layout.Plural(len(closed), "secret"), what)
}

// checkFolders refuses a snapshot whose project has the name of another one with files on these servers.
func checkFolders(from Content, now api.Projects) error {
	for _, name := range slices.Sorted(maps.Keys(from.Sources)) {
		p, exists := now.Find(name)
		if exists && len(now.Data[name]) > 0 && from.Sources[name].Origins.IsOtherRepository(p.Source.Origins) {
			return api.Errorf(api.CodeConflict, "restore onto other servers, or delete its apps and move "+
				"shared/"+foldername.Of(name)+" away",
				"nothing was changed: the project %s of the snapshot comes from %s, and would get the files of the one from %s", name,
				from.Sources[name].Origins.Latest(), p.Source.Origins.Latest())
		}
	}
	return nil
}

// missingSources are the sources of a snapshot that the cluster lacks, or has for other code.
func missingSources(from Content, now api.Projects) map[string]spec.Source {
	sources := maps.Clone(from.Sources)
	maps.DeleteFunc(sources, func(name string, source spec.Source) bool {
		p, _ := now.Find(name)
		return !now.Recording || p.Recorded && source.Origins.Shares(p.Source.Origins) &&
			!source.Origins.IsOtherRepository(p.Source.Origins)
	})
	return sources
}
