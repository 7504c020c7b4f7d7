package release

import (
	"cmp"
	"context"

	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// FindLimit returns the project to which the caller's certificate is limited, or "".
func FindLimit(ctx context.Context, client *api.Client) (string, error) {
	caller, err := api.Ask(ctx, client, api.OpWhoAmI, api.None{})
	return caller.Project, err
}

// openPreview has the cluster create or renew the preview, because the build may need its databases.
func (s *source) openPreview(ctx context.Context) error {
	of, err := s.findProduction(ctx)
	if err != nil {
		return err
	}
	err = s.shareWithPreviews(ctx, of)
	if err != nil {
		return err
	}
	preview, err := api.Ask(ctx, s.caller.Client, api.OpOpenPreview, api.PreviewRequest{Of: of, Name: s.Stage, DryRun: s.DryRun})
	if err != nil {
		return err
	}
	s.Project = of
	s.preview = &preview
	return nil
}

// shareWithPreviews stores -shared-env for all previews of the project. A certificate for previews cannot, so it needs the flag each time.
func (s *source) shareWithPreviews(ctx context.Context, of string) error {
	if len(s.SharedEnv) == 0 || s.DryRun {
		return nil
	}
	limit, err := FindLimit(ctx, s.caller.Client)
	if err != nil || limit != "" {
		return err
	}

	_, err = api.Ask(ctx, s.caller.Client, api.OpPreviewSettings, api.PreviewSettingsRequest{Of: of, Shared: s.SharedEnv})
	return err
}

func (s *source) findProduction(ctx context.Context) (string, error) {
	limit, err := FindLimit(ctx, s.caller.Client)
	if err != nil || s.Project != "" || limit != "" {
		return cmp.Or(s.Project, limit), err
	}
	d, err := s.loadUnbuilt(ctx)
	if d.id.original.Project != "" {
		return d.id.original.Project, nil // the deploy meets any error again
	}
	return "", cmp.Or(d.id.originalErr, err, d.loadErr, usagef("name the project of this preview with -project"))
}

// shapePreview does what the node will do, so that the build and the plan are made for what really runs.
func (d *draft) shapePreview(ctx context.Context) error {
	if d.preview == nil {
		return d.checkNoPreview()
	}
	for i, app := range d.folder.Apps {
		if app.Process.User != "" || app.Process.ManagesCluster {
			d.Logf("%s runs as the preview's own user, whatever user and manages_cluster say", app.Name)
		}
		app = d.preview.Shape(app)
		for _, name := range d.preview.Secrets {
			app = app.WithVariable(name, spec.Masked, true)
		}
		err := MaskUnchangedSecrets(ctx, d.Client, app)
		if err != nil {
			return err
		}
		d.folder.Apps[i] = app
	}
	return nil
}

// checkNoPreview refuses -stage for a preview, which would lose the secrets that all previews get.
func (d *draft) checkNoPreview() error {
	for _, app := range d.folder.Apps {
		if d.folder.Current[app.Name].IsPreview() {
			return usagef("%s is a preview; deploy it with -preview %s", d.id.Project, d.folder.Current[app.Name].Stage)
		}
	}
	return nil
}

// DiscardUnusedPreview deletes a preview that a failed deploy has opened and left without any app, so that no database stays behind.
func DiscardUnusedPreview(ctx context.Context, client *api.Client, preview *api.Preview) {
	request := api.PreviewRequest{Of: preview.Of, Name: preview.Name, IfUnused: preview.ID}
	_, _ = api.Ask(ctx, client, api.OpDeletePreview, request) // else it expires
}

// inheritForPreview returns what a preview without an app file keeps of its last deploy, or takes from production at its first.
func inheritForPreview(old spec.App) spec.App {
	if !old.IsPreview() {
		return appfile.WithSharedPort(old.AsPreviewModel())
	}
	// These are the preview's doing. As the operator's choice, they would change how Node.js is run.
	old.Placement.Total = 0
	old.Placement.Pinned = false
	return old
}

// nameFolder returns the name of the shared folder that a new app of the project gets.
func (d *draft) nameFolder() string {
	if d.preview != nil {
		return d.preview.ID
	}
	return d.id.Project
}

// findMainName returns the name of production's main app, which a preview without an app file copies.
func findMainName(all api.Projects, of string) string {
	production, _ := all.Find(of)
	return spec.ShortName(of, production.Source.MainApp)
}
