package appfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/store/spec"
)

// pm2Options lists every option of PM2 7.0.4 under all of its names, with a value that PM2 accepts. equivalent is the same setting in the
// form that TestProcessKeys and TestCareKeys cover; "" means that the option has no effect.
var pm2Options = []struct{ names, value, equivalent string }{
	{"script exec cmd command", `"server.js"`, `script: "server.js"`},
	{"name", `"a"`, `name: "a"`},
	{"name_prefix namePrefix install_url installUrl username", `"x"`, ""},
	{"filter_env filterEnv", `"A"`, `filter_env: "A"`},
	{"filter_env", `["A", "B"]`, `filter_env: ["A", "B"]`},
	{"name", `" a "`, `name: "a"`},
	{"mode", `"fork"`, ""},
	{"namespace", `"n"`, `namespace: "n"`},
	{"cwd", `"sub/.."`, `cwd: "."`},
	{"args", `"-a 'b c'"`, `args: ["-a", "b c"]`},
	{"exec_interpreter interpreter execInterpreter", `"python3"`, `interpreter: "python3"`},
	{"node_args nodeArgs interpreterArgs interpreter_args", `"--a --b"`, `node_args: ["--a", "--b"]`},
	{"out_file out output out_log outFile", `"a.log"`, `out_file: "a.log"`},
	{"error_file error err err_file err_log errorFile", `"a.log"`, `error_file: "a.log"`},
	{"log_file log logFile", `"a.log"`, `log_file: "a.log"`},
	{"log_file", "true", ""},
	{"out_file error_file log_file", "null", ""},
	{"disable_logs disableLogs", "true", "disable_logs: true"},
	{"log_type logType", `"json"`, `log_type: "json"`},
	{"log_type", `"whatever"`, ""},
	{"log_date_format logDateFormat", `"HH:mm"`, `log_date_format: "HH:mm"`},
	{"time", "true", `log_date_format: "YYYY-MM-DDTHH:mm:ss"`},
	{"env", `{ A: 1, B: true }`, `env: { A: "1", B: "true" }`},
	{"env env_file env_path", `"text"`, ""},
	{"max_memory_restart maxMemoryRestart", `"300M"`, "max_memory_restart: 314572800"},
	{"pid_file pid pidFile", `"a.pid"`, ""},
	{"restart_delay restartDelay", `"3000"`, "restart_delay: 3000"},
	{"exp_backoff_restart_delay expBackoffRestartDelay", `"100"`, "exp_backoff_restart_delay: 100"},
	{"source_map_support sourceMapSupport", "true", "source_map_support: true"},
	{"disable_source_map_support disableSourceMapSupport", "true", `env: { disable_source_map_support: "true" }`},
	{"source_map_support", "false", `env: { disable_source_map_support: "true" }`},
	{"wait_ready waitReady", "true", "wait_ready: true"},
	{"instances", `"2"`, "instances: 2"},
	{"instances", `"max"`, "instances: 0"},
	{"instances", "1.5", "instances: 1"},
	{"instances", "0.5", "instances: 0"},
	{"kill_timeout killTimeout", `"3000"`, "kill_timeout: 3000"},
	{"shutdown_with_message shutdownWithMessage", "true", "shutdown_with_message: true"},
	{"listen_timeout listenTimeout", `"8000"`, "listen_timeout: 8000"},
	{"cron_restart cron cronRestart", `"1 2 * * *"`, `cron_restart: "1 2 * * *"`},
	{"merge_logs combine_logs mergeLogs", "true", "merge_logs: true"},
	{"autostart", "false", "autostart: false"},
	{"autorestart", "false", "autorestart: false"},
	{"stop_exit_codes stopExitCodes", "[0]", "stop_exit_codes: 0"},
	{"watch_delay watchDelay", "1000", "watch_delay: 1000"},
	{"watch", `"src"`, `watch: ["src"]`},
	{"ignore_watch ignoreWatch", `"a b"`, `ignore_watch: ["a", "b"]`},
	{"min_uptime minUptime", `"10s"`, "min_uptime: 10000"},
	{"max_restarts maxRestarts", `"3"`, "max_restarts: 3"},
	{"execute_command executeCommand", "true", ""},
	{"exec_mode execMode", `"cluster_mode"`, `exec_mode: "cluster"`},
	{"exec_mode", `"fork_mode"`, ""},
	{"append_env_to_name appendEnvToName", "true", "append_env_to_name: true"},
	{"increment_var incrementVar", `"N"`, `increment_var: "N"`},
	{"instance_var instanceVar", `"N"`, `instance_var: "N"`},
	{"treekill", "false", "treekill: false"},
	{"port", "3000", `env: { PORT: "3000" }`},
	{"uid user", `"www"`, `uid: "www"`},
	{"gid", "33", `gid: "33"`},
	{"vizion pmx automation trace disable_trace disableTrace v8 event_loop_inspector eventLoopInspector deep_monitoring deepMonitoring force write windowsHide", "true", ""},
	{"post_update postUpdate", `["npm install"]`, ""},
	{"kill_retry_time killRetryTime", "100", ""},
	{"io watch_options watchOptions", "{ a: 1 }", ""},
}

func TestTableOfPM2(t *testing.T) {
	dir := place(t)
	read := func(keys string) spec.App {
		t.Helper()
		if !strings.HasPrefix(keys, "script") &&
			!strings.HasPrefix(keys, "exec:") &&
			!strings.HasPrefix(keys, "cmd") &&
			!strings.HasPrefix(keys, "command") {
			keys = `script: "server.js", ` + keys
		}
		apps, warnings, err := load(t, dir, "ecosystem.json", "{ apps: [{ "+keys+" }] }")
		if err != nil || len(warnings) > 1 {
			t.Errorf("%s: %q %v", keys, warnings, err)
			return spec.App{}
		}
		return apps[0]
	}
	for _, row := range pm2Options {
		want := read(row.equivalent)
		for name := range strings.FieldsSeq(row.names) {
			if d := cmp.Diff(want, read(name+": "+row.value)); d != "" {
				t.Errorf("%s: %s is not what %q is (-want +got):\n%s", name, row.value, row.equivalent, d)
			}
		}
	}
}

// If a key is given under two names, the name that PM2 checks first wins, unless its value is empty.
func TestTwoNamesOfAKey(t *testing.T) {
	dir := place(t)
	for keys, want := range map[string]string{
		`out: "a", out_file: "b"`: "b", `out_file: "b", output: "a"`: "b", `out_file: "", output: "a"`: "a", `out_file: null, out: "a"`: "a", `out: "a", output: "a"`: "a",
	} {
		apps, warnings, err := load(t, dir, "e.json", `{ script: "server.js", `+keys+` }`)
		if err != nil || apps[0].Logs.Out != dir+"/"+want {
			t.Errorf("%s: %+v %v", keys, apps, err)
		}
		if conflict := strings.Count(keys, `"a"`)+strings.Count(keys, `"b"`) == 2 && want == "b"; (len(warnings) == 1) != conflict {
			t.Errorf("%s: %q", keys, warnings)
		}
	}
}

// Unknown keys, which PM2 silently ignores, are listed in one warning. A likely typo is an error.
func TestKeysThatNobodyKnows(t *testing.T) {
	dir := place(t)
	_, warnings, err := load(t, dir, "e.json", `{ name: "shop", apps: [{ script: "server.js", env_file: ".env", description: "x", host: "a", node: 16, id: 3, pmx: true }, { script: "app.py", tags: [], _comment: "" }] }`)
	want := []Warning{Warning(dir + "/e.json: ignored keys: name, env_file, description, host, node, id, pmx, tags, _comment")}
	if err != nil || cmp.Diff(want, warnings) != "" {
		t.Errorf("%q %v", warnings, err)
	}
	for key, suggestion := range map[string]string{
		"instance": "instances", "intances": "instances", "evn": "env", "nmae": "name", "scirpt": "script", "arg": "args", "max_memory_restar": "max_memory_restart",
		"max_restart": "max_restarts", "autorestrat": "autorestart", "watchs": "watch", "interpeter": "interpreter", "execMod": "exec_mode", "erorr_file": "error_file",
		"kil_timeuot": "kill_timeout", "cwdd": "cwd", "heatlh": "health",
	} {
		_, _, err := load(t, dir, "e.json", `{ script: "server.js", `+key+`: 1 }`)
		if want := fmt.Sprintf("%s: there is no such key; did you mean %s?", key, suggestion); err == nil ||
			!strings.HasSuffix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// Only the selected apps are validated.
func TestChosenApps(t *testing.T) {
	dir := place(t)
	const source = `{apps: [
	  { name: "web", script: "server.js", append_env_to_name: true, env_production: {A: 1} },
	  { name: "API Server", script: "server.js" },
	  { name: "broken", script: "nowhere.py", instnces: 1 },
	  { script: "app.py", interpreter: "ruby" },
	  { exec: "npm start" },
	]}`
	for only, want := range map[string]string{
		"web": "web-production", "web-production": "web-production", "API Server": "API Server", "web npm": "web-production npm", "web,API Server": "web-production API Server",
		"broken": "", "app": "",
	} {
		apps, _, err := load(t, dir, "e.json", source, func(o *Source) { o.Only, o.Env = strings.Split(only, ","), "production" })
		if names(apps) != want || (err == nil) != (want != "") {
			t.Errorf("%s: %v %v", only, names(apps), err)
		}
	}
}

// In a PM2 file, PORT is an ordinary variable for programs other than Node.js: many files share one env among apps of which only one
// listens, and some programs also have the port in their arguments. PORT becomes a listen address only if the cluster already serves the
// app there, in mode port, or in meshnode's own file.
func TestPortInTheEnvironmentOfOtherPrograms(t *testing.T) {
	dir := place(t)
	for _, c := range []struct {
		file    string
		mode    string
		clients []string
		listen  []string
	}{
		{"e.json", "auto", nil, nil}, {"e.json", "auto", []string{":3001"}, nil}, {"e.json", "auto", []string{":3001", ":3000"}, []string{":3000"}},
		{"e.json", "port", nil, []string{":3000"}}, {"meshnode.json", "auto", nil, []string{":3000"}},
	} {
		apps, _, err := load(t, dir, c.file, `{ apps: [{ script: "app.py", mode: "`+c.mode+`", env: { PORT: 3000 } }] }`, func(o *Source) { o.Cluster.Clients = map[string][]string{"app": c.clients} })
		if err != nil || !slices.Equal(apps[0].Listen, c.listen) || apps[0].Env["PORT"] != "3000" {
			t.Errorf("%s, clients at %q: %+v %v", c.file, c.clients, apps, err)
		}
	}
}

// Variables from the deploy section override env, and env_X overrides them.
func TestVariablesOfDeploy(t *testing.T) {
	dir := place(t)
	const source = `{ apps: [{ script: "server.js", env: { A: "env", B: "env", C: "env" }, env_production: { C: "profile" } }, { script: "app.py" }],
	  deploy: { production: { user: "x", env: { B: "deploy", C: "deploy", D: 1 } }, staging: { env: { B: "staging" } } } }`
	for profile, want := range map[string]string{"production": "A=env B=deploy C=profile D=1", "staging": "A=env B=staging C=env", "": "A=env B=env C=env"} {
		apps, warnings, err := load(t, dir, "e.json", source, func(o *Source) { o.Env = profile })
		if err != nil || len(warnings) != 1 {
			t.Errorf("%s: %q %v", profile, warnings, err)
			continue
		}
		var got []string
		for _, name := range slices.Sorted(maps.Keys(apps[0].Env)) {
			got = append(got, name+"="+apps[0].Env[name])
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %s", profile, got, want)
		}
	}
}
