package previews

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/node/cluster/sealed"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const maxKeep = 366 * 24 * time.Hour

func (m *Manager) handleSettings(ctx context.Context, _ api.Request, in api.PreviewSettingsRequest) (api.PreviewSettings, error) {
	err := m.checkCluster()
	if err != nil {
		return api.PreviewSettings{}, err
	}
	err = m.config.CatchUp(ctx)
	if err != nil {
		return api.PreviewSettings{}, err
	}
	state := m.config.State()
	err = checkProduction(state, in.Of)
	if err != nil {
		return api.PreviewSettings{}, err
	}
	err = m.checkSettings(ctx, in)
	if err != nil {
		return api.PreviewSettings{}, err
	}
	s, err := m.findSettings(state, in.Of)
	if err != nil {
		return api.PreviewSettings{}, err
	}
	s = s.with(in)
	err = m.settingsRecord(in.Of).Save(ctx, state, s)
	if errors.Is(err, sealed.ErrTooLarge) {
		err = api.Errorf(api.CodeInvalid, "remove some", "the secrets of a project's previews may take %d KiB", spec.MaxSecretBytes>>10)
	}
	return api.PreviewSettings{Of: in.Of, Secrets: s.listNames(), Shared: append([]string{}, s.Shared...), IsPublic: s.IsPublic,
		Keep: s.keep().Seconds()}, err
}

func (m *Manager) checkSettings(ctx context.Context, in api.PreviewSettingsRequest) error {
	if in.Keep < 0 || in.Keep > maxKeep.Seconds() {
		return api.Errorf(api.CodeInvalid, "", "a preview lasts at most %.0f days", maxKeep.Hours()/24)
	}
	for name, value := range in.Secrets {
		if !spec.IsVariableName(name) {
			return api.Errorf(api.CodeInvalid, "use letters, digits and underscores", "%.64q cannot be the name of a variable", name)
		}
		if spec.IsPlaceholder(value) || strings.HasPrefix(value, spec.SealedPrefix) || strings.ContainsRune(value, 0) {
			return api.Errorf(api.CodeInvalid, "give the value itself", "%s cannot have that value", name)
		}
	}
	for _, name := range in.Shared {
		if name == "" || len(name) > spec.MaxSecretName {
			return api.Errorf(api.CodeInvalid, "give the name of a variable, or a path", "%.64q cannot be shared", name)
		}
	}
	common, err := m.opts.MatchProduction(ctx, in.Of, in.Secrets)
	if err != nil {
		return err
	}
	common = slices.DeleteFunc(common, func(name string) bool { return slices.Contains(in.Shared, name) })
	if len(common) > 0 {
		return api.Errorf(api.CodeConflict, "give them another value, or add -shared-env "+api.ShellQuote(strings.Join(common, ",")),
			"nothing was changed: each preview, and whoever may deploy one, would get production's %s", strings.Join(common, ", "))
	}
	return nil
}

// with returns the settings after a request.
func (s settings) with(in api.PreviewSettingsRequest) settings {
	secrets := maps.Collect(maps.All(s.Secrets))
	maps.Copy(secrets, in.Secrets)
	for _, name := range in.Removed {
		delete(secrets, name)
	}
	s.Secrets = secrets

	// A new value of a secret has to be shared anew.
	shared := slices.DeleteFunc(slices.Clone(s.Shared), func(name string) bool {
		_, isNew := in.Secrets[name]
		return isNew || slices.Contains(in.Removed, name)
	})
	s.Shared = spec.UpdateSharedEnv(shared, in.Shared)
	if in.IsPublic != nil {
		s.IsPublic = *in.IsPublic
	}
	if in.Keep > 0 {
		s.Keep = spec.Seconds(in.Keep)
	}
	return s
}
