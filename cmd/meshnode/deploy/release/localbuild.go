package release

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/host/processes/tool"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/secrets"
	"meshnode/node/portable/text/shellline"
)

func (b *builder) runLocalBuild(ctx context.Context) error {
	p, command := &b.folder, b.command
	if command == "" {
		command = p.BuildCommand(b.facts.needsInstall())
	}
	if b.command == "" && b.facts.needsInstall() {
		p.CheckLockFiles()
	}
	b.Logf("%s", command)
	dir := b.findBuildFolder()
	line, env := b.prepareLocalCommand(ctx, dir, command)
	env, err := b.hideStayingVariables(ctx, env)
	if err == nil {
		env, err = b.hideProduction(ctx, dir, env)
	}
	if err != nil {
		return err
	}
	env = append(env, b.keepActionsKey(ctx, command, append(secrets.ReadEnvFiles(dir), env...))...)
	build, begun := b.describeBuild(b.facts), time.Now()
	if command != "true" { // it builds nothing, so it says nothing about the output
		build.Record.Begin()
	}
	code, err := b.runMasked(ctx, line, dir, env)
	switch {
	case err != nil:
	case code != 0:
		err = fmt.Errorf("exit code %d; nothing was deployed", code)
	case b.command == "" && p.FindMissing() != "":
		err = fmt.Errorf("it did not create %s; name the script to run, or a static site's folder with -root", p.FindMissing())
	case b.command == "":
		err = bundle.CheckWritten(p.Root, b.facts.Output.Entries, begun)
	}
	if command != "true" {
		build.Record.End(b.facts.Output.Inputs, b.listBuildVariables(), err == nil)
	}
	if err != nil {
		return fmt.Errorf("build: %w", err)
	}
	if command != "true" {
		b.written = build.Record.RecordWritten(project.CommonFolder([]string{dir, p.InstallRoot()}), b.describeBuildSettings(ctx), begun)
	}
	return nil
}

// keepActionsKey returns the variable with which the forms of open Next.js pages work in the new release, unless given has it.
func (b *builder) keepActionsKey(ctx context.Context, command string, given []string) []string {
	isKey := func(entry string) bool { return strings.HasPrefix(entry, api.ActionsKeyVariable+"=") }
	if command == "true" || slices.ContainsFunc(given, isKey) {
		return nil
	}
	for _, app := range b.folder.Apps {
		running, _ := api.Ask(ctx, b.Client, api.OpActionsKey, api.None{}, app.Name) // without it, the deploy warns of a new key
		if running.Key != "" {
			return []string{api.ActionsKeyVariable + "=" + running.Key}
		}
	}
	return nil
}

// runMasked keeps the apps' secrets out of a build's output, which CI may show to anybody.
func (b *builder) runMasked(ctx context.Context, line, dir string, env []string) (code int, err error) {
	var given []string
	for _, app := range b.folder.Apps {
		for name, value := range app.Process.SecretEnv {
			given = append(given, name+"="+value)
		}
	}
	command := []string{"sh", "-c", line}
	mask := secrets.NewMask(secrets.ListHidden(secrets.ReadEnvFiles(dir), given))
	if mask == nil { // the build keeps the terminal, and so its colours
		return tool.Run(ctx, command, dir, env, b.Output)
	}
	out := mask.NewWriter(b.Output)
	code, err = tool.Run(ctx, command, dir, env, out)
	return code, cmp.Or(err, out.Flush())
}

// findBuildFolder returns where the build runs. An app file's command runs in the folder that is deployed, which is only known once the
// file's scripts exist.
func (b *builder) findBuildFolder() string {
	switch {
	case !b.isFile || b.command == "":
	case b.loadErr != nil:
		return b.Dir
	default:
		b.folder.IncludeWorkspace()
	}
	return b.folder.Root
}

func (b *builder) listBuildVariables() []string {
	if b.command != "" && !b.isFile {
		return b.variables
	}
	return project.BuildVariables(b.folder.Apps)
}

func (b *builder) prepareLocalCommand(ctx context.Context, dir, command string) (line string, env []string) {
	line, env = command, slices.Clone(b.listBuildVariables())
	isPrivate := func(entry string) bool { return !project.IsPublic(entry) }
	if b.command != "" && !project.IsBuildOnly(dir, command) {
		if slices.ContainsFunc(env, func(entry string) bool { return isPrivate(entry) && !strings.HasPrefix(entry, "NODE_ENV=") }) {
			b.Logf("this command may do more than build, so it gets only the app's public variables, like VITE_*")
		}
		env = slices.DeleteFunc(env, isPrivate)
	}
	server, _ := b.fetchBuilderInfo(ctx) // on error, a build that needs MESHNODE_ARCH fails
	env = append(env, "SOURCE_VERSION="+b.readGitRevision(ctx), "MESHNODE_ARCH="+strings.TrimPrefix(server.Platform, "linux/"))
	if b.Getenv("NODE_ENV") == "" && slices.Contains(env, "NODE_ENV=production") {
		m, _ := project.ReadManifest(dir)
		line, env = shellline.ClearNodeEnvOfInstalls(command), append(env, shellline.DevPackagesEnv(command, m.Scripts)...)
	}
	return line, append(b.addShell(env), "PATH="+b.Getenv("PATH")+":"+filepath.Join(dir, "node_modules/.bin"))
}

// addShell lets only the shell of CI override the app's variables, because the output has them built in.
func (b *builder) addShell(variables []string) []string {
	if b.isCI() {
		return slices.Concat(variables, b.Environ)
	}

	own := secrets.ParseEnviron(variables)
	for name, value := range secrets.ParseEnviron(b.Environ) {
		if ownValue, isSet := own[name]; isSet && ownValue != value && slices.Contains(b.listBuildVariables(), name+"="+ownValue) {
			b.Logf("the build gets the app's %s, and not that of your shell; to change it: -env %[1]s=VALUE", name)
		}
	}
	return slices.Concat(b.Environ, variables)
}

func (d *draft) readGitRevision(ctx context.Context) string {
	return tool.Output(ctx, d.folder.Root, d.Environ, "git", "describe", "--always", "--dirty", "--abbrev=12", "--exclude=*")
}
