package control

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/databases"
	"meshnode/node/portable/api"
	"meshnode/node/portable/secrets"
	"meshnode/node/workers/assets"
	"meshnode/node/workers/delivery"
	"meshnode/store/spec"
)

// credentialChecker finds the credentials that apps get, and keeps those of production away from stages.
type credentialChecker struct {
	cluster *cluster.View
	keys    *join.Keyring
	files   *delivery.Delivery
}

// readSettingsFiles returns the files of an app's release that may give it variables or the URL of a database, by path.
func (c *credentialChecker) readSettingsFiles(ctx context.Context, app spec.App) (map[string][]byte, error) {
	if app.Bundle.IsZero() {
		return map[string][]byte{}, nil
	}
	isWanted := func(name string) bool {
		return secrets.IsEnvFile(name, app.Command) || secrets.IsStageFile(name, app.Stage) || secrets.IsSettingsFile(name)
	}
	files, err := assets.ReadFiles(ctx, c.files.NewChunkReader(), app.Bundle.Name, secrets.MaxEnvFileBytes, isWanted)
	if err != nil {
		return nil, api.Errorf(api.CodeUnavailable, "see: meshnode status; then try again", "the files of %s cannot be read: %v", app.Name,
			err)
	}
	opened, _ := c.keys.Secrets(app) // a secret that does not open reaches no process
	_, secretFiles := secrets.SplitFiles(opened)
	for name, content := range secretFiles {
		if isWanted(name) {
			files[name] = []byte(content)
		}
	}
	return files, nil
}

// listVariables returns an app's own variables with those of its databases, and the names of the secret ones.
func (c *credentialChecker) listVariables(app spec.App) (variables map[string]string, secret []string) {
	variables = maps.Collect(maps.All(app.Env))
	opened, _ := databases.ListSecrets(c.cluster.State(), c.keys, app) // a secret that does not open reaches no process
	opened, _ = secrets.SplitFiles(opened)
	maps.Copy(variables, secrets.ParseEnviron(opened))
	return variables, app.SecretVariables()
}

// listOwnCredentials leaves out the app's files.
func (c *credentialChecker) listOwnCredentials(app spec.App) []api.Credential {
	return append(secrets.ListCredentials(c.listVariables(app)), secrets.ListRemoteURLs("args", strings.Join(app.Command, " "))...)
}

// listCredentials returns the credentials that an app's processes get. A variable of the app hides the one in a file.
func (c *credentialChecker) listCredentials(ctx context.Context, app spec.App) ([]api.Credential, error) {
	files, err := c.readSettingsFiles(ctx, app)
	if err != nil {
		return nil, err
	}
	found := c.listOwnCredentials(app)
	own, _ := c.listVariables(app)
	for name, content := range files {
		if secrets.IsSettingsFile(name) {
			found = append(found, secrets.ListRemoteURLs(name, string(content))...)
			continue
		}
		variables := mergeEnvFiles(files, name)
		maps.Copy(variables, own)
		found = append(found, secrets.ListCredentials(variables, nil)...)
	}
	return found, nil
}

// mergeEnvFiles returns the variables of a file, completed by the .env beside it, which may have the other parts of an address.
func mergeEnvFiles(files map[string][]byte, name string) map[string]string {
	variables := secrets.ParseEnvFile(files[path.Join(path.Dir(name), ".env")])
	maps.Copy(variables, secrets.ParseEnvFile(files[name]))
	return variables
}

// findOwnURL returns the file from which some app of a project takes a database's variable, or "".
func (c *credentialChecker) findOwnURL(ctx context.Context, project, variable string) (string, error) {
	for _, app := range c.cluster.State().AppsOf(project) {
		if app.SetsVariable(variable) || app.IsFileServer() {
			continue
		}
		files, err := c.readSettingsFiles(ctx, app)
		if err != nil {
			return "", err
		}
		for _, name := range slices.Sorted(maps.Keys(files)) {
			if !secrets.IsSettingsFile(name) && secrets.ParseEnvFile(files[name])[variable] != "" {
				return name, nil
			}
		}
	}
	return "", nil
}

// newMask returns the mask for the present and the former secrets of an app.
func (c *output) newMask(name string) *secrets.Mask {
	state := c.cluster.State()
	versions := []spec.App{state.Apps.Get(name)}
	for _, past := range state.History[name] {
		versions = append(versions, past.App)
	}
	var hidden []string
	for _, app := range versions {
		opened, _ := databases.ListSecrets(state, c.keys, app) // a secret that does not open has reached no process
		var plain []string
		for variable, value := range app.Env {
			plain = append(plain, variable+"="+value)
		}
		hidden = append(hidden, secrets.ListHidden(plain, opened)...)
	}
	return secrets.NewMask(hidden)
}
