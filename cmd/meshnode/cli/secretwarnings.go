package cli

import (
	"context"
	"maps"
	"slices"

	"meshnode/node/host/tool"
	"meshnode/store/spec"
)

// preserveSecrets replaces an empty secret, as CI passes undefined ones, with spec.Masked ("keep the stored value"). It warns of lost ones.
func preserveSecrets(c *console, old, app spec.App) {
	for _, name := range slices.Sorted(maps.Keys(old.Process.SecretEnv)) {
		_, plain := app.Env[name]
		switch value, listed := app.Process.SecretEnv[name]; {
		case listed && value == "":
			app.Process.SecretEnv[name] = spec.Masked
			c.say("warning: the secret %s is empty here, so %s keeps its stored value; to empty it: "+
				"meshnode change %[2]s -secret-env %[1]s=",
				name, app.Name)
		case !listed && !plain:
			c.say("warning: %s loses the secret %s, which is not listed any more", app.Name, name)
		}
	}
}

// warnOfEnvFiles warns of deployed .env files that git ignores, since they usually hold a developer's local settings.
func warnOfEnvFiles(ctx context.Context, c *console, root string, files []string) {
	for _, file := range files {
		if tool.Output(ctx, root, c.environ, "git", "check-ignore", "--", "./"+file) != "" {
			c.say("warning: %s goes to every server, although git ignores it; if it is only for this machine, list it in .meshnodeignore",
				file)
		}
	}
}
