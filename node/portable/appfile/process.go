package appfile

import "strings"

func scriptKeys() []string { return []string{"script", "exec", "cmd", "command", "pm_exec_path"} }

func processOptions(c *appConfig) []Option {
	return []Option{
		{Keys: strings.Join(scriptKeys(), " "), Path: true, Text: "the program to run, with arguments in the same string or in `args`",
			set: bindString(&c.run.script)},
		{Keys: "name", Flags: "name n", Policy: Ignored,
			Usage: "`name` app name (default the script's name; deploy without a script uses package.json's or the folder's)",
			set:   bindWith(readTrimmed, parseString, &c.app.Name)},
		{Keys: "namespace", Flags: "namespace", Policy: Applied, Usage: "`name` group of apps; commands accept it as an app name",
			set: bindString(&c.app.Namespace)},
		{Keys: "cwd pm_cwd", Flags: "cwd", Path: true, Policy: Applied, Usage: "`dir` working directory (default the current folder)",
			Text: "working directory (default the current folder; in `meshnode.yaml`, the file's folder)", set: bindString(&c.run.cwd)},
		{Keys: "args", Text: "the program's arguments: a list or a string", set: bindArgs(&c.run.args, &c.flagErr)},
		{Keys: "exec_interpreter interpreter", Flags: "interpreter", Path: true, Policy: Ignored,
			Usage: "`program` interpreter for the script, or none (default chosen by file extension)",
			set:   bindString(&c.run.interpreter)},
		{Keys: "node_args interpreter_args exec_args", Flags: "node-args interpreter-args", Policy: Ignored,
			Usage: "`args` interpreter arguments, passed before the script",
			set:   bindArgs(&c.run.nodeArgs, &c.flagErr)},
		{Keys: "source_map_support", Flags: "source-map-support", Policy: Ignored, Usage: "use source maps in Node.js stack traces",
			set: setter{flag: bindBool(&c.run.sourceMaps).flag, key: func(_ *draft, v value) error {
				on, err := v.flag()
				c.run.sourceMaps, c.run.noSourceMaps = on, !on
				return err
			}}},
		{Keys: "disable_source_map_support", Text: "no source maps in stack traces",
			set: setter{key: func(d *draft, v value) error {
				off, err := v.flag()
				if off {
					d.run.sourceMaps, d.run.noSourceMaps = false, true
				}
				return err
			}}},
		{Keys: "uid user", Flags: "user uid u", Policy: Applied, Usage: "`user` run the workers as this user",
			set: bindString(&c.app.Process.User)},
		{Keys: "username", Text: "in `meshnode.yaml` the same as `uid`; ignored in PM2's files, where it records who started the app",
			set: setter{key: func(d *draft, v value) (err error) {
				if d.pm2 {
					d.file.ignore("username")
					return nil
				}
				d.app.Process.User, err = v.scalar()
				return err
			}}},
		{Keys: "gid group", Flags: "group gid", Policy: Applied, Usage: "`group` run the workers as this group (default the user's)",
			set: bindString(&c.app.Process.Group)},
		{Keys: "manages_cluster", Flags: "manages-cluster",
			Usage: "let the app run meshnode commands, with all the node's privileges", set: bindBool(&c.app.Process.ManagesCluster)},
		{Keys: "append_env_to_name", Text: "append the value of `-env` to the app's name",
			set: setter{key: bindKey(value.flag, &c.appendEnv)}},
		{Keys: "instance_var", Flags: "instance-var", Usage: "`name` variable with the worker's number (default NODE_APP_INSTANCE)",
			set: bindString(&c.app.Process.InstanceVar)},
		{Keys: "increment_var", Flags: "increment-var", Usage: "`name` numeric variable to increase by one for each worker",
			set: bindString(&c.app.Process.IncrementVar)},
	}
}

func envOptions(c *appConfig) []Option {
	return []Option{
		{Keys: "env", Flags: "env", Policy: Applied, Usage: "`K=V` set an environment variable (K- removes it); repeatable; " +
			"with an app file, -env NAME applies its env_NAME section",
			Text: "environment variables; with `-env production`, those in `env_production` override them",
			set: setter{flag: bindEnvFlag(&c.env), key: func(d *draft, v value) error {
				if v.kind == text { // PM2 accepts a string and ignores it
					d.file.ignore("env")
					return nil
				}
				return d.mergeEnv(v)
			}}},
		{Keys: "secret_env", Flags: "secret-env",
			Usage: "`K[=V]` set a variable that is stored encrypted; without =V the value comes from your shell; " +
				"@FILE reads an env or JSON file; file:PATH stores a file; repeatable",
			Text: "variables whose values are never shown: a list of names, or an object; see [secrets](access.md#secret-variables)",
			set: setter{flag: bindEnvFlag(&c.secretEnv), key: func(d *draft, v value) (err error) {
				c.app.Process.SecretEnv, err = d.readSecrets(v)
				return err
			}}},
		{Keys: "filter_env", Flags: "filter-env", Policy: Ignored,
			Usage: "`name` hide this variable of the node from workers; X* matches a prefix; repeatable",
			Text:  "variables of the node to hide from workers: a name, a list of substrings, or `true` for all",
			set:   setter{flag: bindRepeated(parseItem, &c.app.Process.FilterEnv), key: bindKey(readEnvFilter, &c.app.Process.FilterEnv)}},
	}
}

// readEnvFilter turns filter_env into name patterns. It accepts one name, a list of substrings, or true for all variables.
func readEnvFilter(v value) ([]string, error) {
	names, err := v.textsOr("*")
	if v.kind == list {
		for i := range names {
			names[i] = "*" + strings.Trim(names[i], "*") + "*"
		}
	}
	return names, err
}

func readTrimmed(v value) (string, error) {
	word, err := v.scalar()
	return strings.TrimSpace(word), err
}

// bindArgs stores an argument list. A single string is split by PM2's rules in a PM2 file, and by shell rules elsewhere.
func bindArgs(field *[]string, flagErr *error) setter {
	return setter{flag: bindLaxFlag(splitLine, field, flagErr), key: func(d *draft, v value) (err error) {
		if v.kind == text && d.pm2 {
			*field = words(v.word)
			return nil
		}
		*field, err = v.words()
		return err
	}}
}
