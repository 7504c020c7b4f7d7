package appfile

import "strings"

// scriptKeys are the names of the key that an app cannot do without.
func scriptKeys() []string { return []string{"script", "exec", "cmd", "command", "pm_exec_path"} }

// processOptions say what the processes of a worker are.
func processOptions(c *choices) []Option {
	return []Option{
		{Keys: strings.Join(scriptKeys(), " "), Path: true, Text: "the program to run, with arguments in the same text or in `args`", set: word(&c.run.script)},
		{Keys: "name", Flags: "name n", Beside: LeftOut, Usage: "`name` name of the app (default the script's)", set: into(trimmed, plain, &c.app.Name)},
		{Keys: "namespace", Flags: "namespace", Beside: Counts, Usage: "`name` group of apps; commands take it in place of an app",
			set: word(&c.app.Namespace)},
		{Keys: "cwd pm_cwd", Flags: "cwd", Path: true, Beside: Counts, Usage: "`dir` folder the workers run in (default this one)",
			Text: "folder the workers run in (default where you type; in `meshnode.yaml` that of the file)",
			set:  word(&c.run.cwd)},
		{Keys: "args", Text: "arguments of the program: a list, or one text", set: line(&c.run.args, &c.wrong)},
		{Keys: "exec_interpreter interpreter", Flags: "interpreter", Path: true, Beside: LeftOut, Usage: "`program` what runs the script, or none (default by the script's ending)",
			set: word(&c.run.interpreter)},
		{Keys: "node_args interpreter_args exec_args", Flags: "node-args interpreter-args", Beside: LeftOut,
			Usage: "`args` arguments for what runs the script, between it and the script",
			set:   line(&c.run.nodeArgs, &c.wrong)},
		{Keys: "source_map_support", Flags: "source-map-support", Beside: LeftOut, Usage: "use source maps in the stack traces of Node.js",
			set: setter{flag: onOff(&c.run.sourceMaps).flag, key: func(_ *draft, v value) error {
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
		{Keys: "uid user", Flags: "user uid u", Beside: Counts, Usage: "`user` user that the workers run as", set: word(&c.app.Process.User)},
		{Keys: "username", Text: "in `meshnode.yaml` the same as `uid`; PM2 writes there which user started an app",
			set: setter{key: func(d *draft, v value) (err error) {
				if d.pm2 {
					d.file.ignore("username")
					return nil
				}
				d.app.Process.User, err = v.scalar()
				return err
			}}},
		{Keys: "gid group", Flags: "group gid", Beside: Counts, Usage: "`group` group the workers run as (default the user's)", set: word(&c.app.Process.Group)},
		{Keys: "manages_cluster", Flags: "manages-cluster",
			Usage: "let the app run meshnode's commands, and do all else that the node may", set: onOff(&c.app.Process.ManagesCluster)},
		{Keys: "append_env_to_name", Text: "append the name of `-env` to the app's name", set: setter{key: keyed(value.flag, &c.appendEnv)}},
		{Keys: "instance_var", Flags: "instance-var", Usage: "`name` variable with the worker's number (default NODE_APP_INSTANCE)",
			set: word(&c.app.Process.InstanceVar)},
		{Keys: "increment_var", Flags: "increment-var", Usage: "`name` variable whose number grows by one with each worker",
			set: word(&c.app.Process.IncrementVar)},
	}
}

// variableOptions say what is in the environment of a worker.
func variableOptions(c *choices) []Option {
	return []Option{
		{Keys: "env", Flags: "env", Beside: Counts, Usage: "`K=V` a variable for the workers; repeat it for more, K- takes one away; with an app file, -env x lays its env_x over env",
			Text: "variables of the workers, by name; `env_x` overrides them with `-env x`",
			set: setter{flag: variableFlag(&c.env), key: func(d *draft, v value) error {
				if v.kind == text { // which PM2 takes, and does nothing with
					d.file.ignore("env")
					return nil
				}
				return d.variables(v)
			}}},
		{Keys: "secret_env", Flags: "secret-env",
			Usage: "`K[=V]` a variable that is stored encrypted; without =V the value comes from your shell; repeat it for more",
			Text:  "variables whose values are never shown: a list of names, or an object; see [secrets](access.md#secret-variables)",
			set: setter{flag: variableFlag(&c.secretEnv), key: func(d *draft, v value) (err error) {
				c.app.Process.SecretEnv, err = d.readSecrets(v)
				return err
			}}},
		{Keys: "filter_env", Flags: "filter-env", Beside: LeftOut, Usage: "`name` variable of the node that workers do not get; x* for all that begin so; repeat it for more",
			Text: "variables of the node that workers do not get: a name, a list of parts of names, or `true` for all",
			set:  setter{flag: each(asIs, &c.app.Process.FilterEnv), key: keyed(filtered, &c.app.Process.FilterEnv)}},
	}
}

// filtered reads a name, parts of names, or true for all of them.
func filtered(v value) ([]string, error) {
	names, err := v.textsOr("*")
	if v.kind == list {
		for i := range names {
			names[i] = "*" + strings.Trim(names[i], "*") + "*"
		}
	}
	return names, err
}

// trimmed reads a text without the blanks at its ends.
func trimmed(v value) (string, error) {
	word, err := v.scalar()
	return strings.TrimSpace(word), err
}

// line sets a list of words, or one line that is split into them: as PM2 does it, elsewhere as a shell does.
func line(field *[]string, wrong *error) setter {
	return setter{flag: loose(splitLine, field, wrong), key: func(d *draft, v value) (err error) {
		if v.kind == text && d.pm2 {
			*field = words(v.word)
			return nil
		}
		*field, err = v.words()
		return err
	}}
}
