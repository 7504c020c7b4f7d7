package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// resealSecrets re-encrypts a snapshot's secrets in place with the current cluster key. It returns the secrets that no key decrypts.
func resealSecrets(ctx context.Context, client *api.Client, opts Options, snap *spec.Cluster, records api.RestoredRecords) (
	unreadable []api.SealedText, err error,
) {
	request := api.ResealRequest{FormerKey: opts.FormerKey}
	var texts []api.SealedText
	for name, app := range snap.Apps.All() {
		// For, given no server, returns the app's stable release if a rollout was in progress.
		app, _ = snap.For(app, "")
		for _, variable := range slices.Sorted(maps.Keys(app.Process.SecretEnv)) {
			texts = append(texts, api.SealedText{App: name, Name: variable, Text: app.Process.SecretEnv[variable]})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(records.Secrets)) {
		texts = append(texts, api.SealedText{Name: name, Text: records.Secrets[name].Text})
	}
	// Size the batches to fit one request even if every secret has the maximum size.
	for batch := range slices.Chunk(texts, api.MaxBlob/spec.MaxAppBytes-1) {
		request.Texts = batch
		resp, err := api.Ask(ctx, client, api.OpReseal, request)
		if err != nil {
			return nil, err
		}
		for _, t := range resp {
			app, _ := snap.For(snap.Apps.Get(t.App), "")
			switch record := records.Secrets[t.Name]; {
			case t.Text == "":
				unreadable = append(unreadable, t)
			case t.App != "":
				app.Process.SecretEnv[t.Name] = t.Text // safe: this copy of the state is not shared
			default:
				record.Text = t.Text
				records.Secrets[t.Name] = record
			}
		}
	}
	return unreadable, nil
}

func (r *Plan) skipUnreadable(unreadable []api.SealedText) (notes []string) {
	for _, t := range unreadable {
		if t.App == "" {
			delete(r.records.Secrets, t.Name)
			notes = append(notes, t.Name+" is sealed with another cluster key")
			continue
		}
		r.apps = slices.DeleteFunc(r.apps, func(c planning.Change) bool { return c.App == t.App })
		notes = append(notes, fmt.Sprintf("%s is left as it is, because its secret %s is sealed with another cluster key", t.App, t.Name))
	}
	return notes
}

func unreadableSecretsError(unreadable []api.SealedText) error {
	name := unreadable[0].Name
	if unreadable[0].App != "" {
		name += " of " + unreadable[0].App
	}
	return api.Errorf(api.CodeConflict, "give the cluster key of that time with -key-file, or restore the rest with -partial",
		"nothing was changed: another cluster key has sealed %s of the snapshot, such as %s", layout.Plural(len(unreadable), "secret"),
		name)
}

// checkFolders fails if a project in the snapshot has the same name as an unrelated project with shared files in the cluster.
func checkFolders(snap Content, current api.Projects) error {
	for _, name := range slices.Sorted(maps.Keys(snap.Sources)) {
		p, exists := current.Find(name)
		if exists && len(current.Data[name]) > 0 && snap.Sources[name].Origins.IsOtherRepository(p.Source.Origins) {
			return api.Errorf(api.CodeConflict, "restore onto other servers, or delete its apps and move "+
				"shared/"+foldername.Of(name)+" away",
				"nothing was changed: the project %s of the snapshot comes from %s, and would get the files of the one from %s", name,
				snap.Sources[name].Origins.Latest(), p.Source.Origins.Latest())
		}
	}
	return nil
}

// missingSources returns the project origins that the cluster lacks or has differently.
func missingSources(snap Content, current api.Projects) map[string]spec.Source {
	sources := maps.Clone(snap.Sources)
	maps.DeleteFunc(sources, func(name string, source spec.Source) bool {
		p, _ := current.Find(name)
		return p.Recorded && source.Origins.Overlaps(p.Source.Origins) && !source.Origins.IsOtherRepository(p.Source.Origins)
	})
	return sources
}
