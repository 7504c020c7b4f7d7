package appfile

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/store/spec"
)

// pm2Values are values that PM2 7.0.4 accepts. same is a plain value with the same meaning; empty means that the key is not set.
var pm2Values = []struct {
	keys, values, same string // values are separated by |
	warns              bool
	flags              bool // the values also work as command-line flags
}{
	{keys: "instances", values: `"auto"|"MAX"|"0"|0.5`, same: `"max"`, flags: true},
	{keys: "instances", values: `"many"|"true"`, same: `"max"`, warns: true, flags: true},
	{keys: "instances", values: `""|" "`, same: `"max"`, warns: true},
	{keys: "instances", values: `" 3 "|"3"|3.9|"3.9"|"+3"`, same: "3", flags: true},
	{keys: "instances", values: `[3]|0x3|3.`, same: "3"},
	{keys: "instances", values: `"3x"|"3 workers"`, same: "3", warns: true, flags: true},
	{keys: "instances", values: `-3000|"-3000"`, same: "1", warns: true},
	{keys: "kill_timeout listen_timeout restart_delay exp_backoff_restart_delay", values: `" 1500 "|"1.5e3"`, same: "1500", flags: true},
	{keys: "kill_timeout listen_timeout restart_delay watch_delay", values: `[1500]|["1500"]|1_500|0x5dc`, same: "1500"},
	{keys: "kill_timeout listen_timeout restart_delay exp_backoff_restart_delay watch_delay max_memory_restart",
		values: `0|"0"`, flags: true},
	{keys: "kill_timeout listen_timeout restart_delay watch_delay min_uptime max_restarts port", values: `false|""|" "|[]|[null]|NaN`},
	{keys: "restart_delay exp_backoff_restart_delay watch_delay", values: `-1|"-1"`, flags: true},
	{keys: "kill_timeout listen_timeout", values: `-1`, same: "1", flags: true},
	{keys: "kill_timeout listen_timeout restart_delay", values: `1e9|Infinity`, same: "86400000", warns: true, flags: true},
	{keys: "min_uptime", values: `"48h"|1e9`, same: `"24h"`, warns: true},
	{keys: "max_memory_restart", values: `false|""|[]|Infinity`},
	{keys: "max_memory_restart", values: `-1`, warns: true, flags: true},
	{keys: "max_memory_restart", values: `["1048576"]|" 1048576"`, same: `"1M"`},
	{keys: "max_restarts", values: `2.5|"3.0"|" 3"`, same: "3", flags: true},
	{keys: "max_restarts", values: `0`, same: "1", flags: true},
	{keys: "max_restarts", values: `Infinity|9007199254740991|"1e10"`, same: "1073741824", flags: true},
	{keys: "stop_exit_codes", values: `" 3 "|["3"]|[3, null]`, same: "[3]"},
	{keys: "stop_exit_codes", values: `[3, -1]|[3, "x"]|[3, 2.5]`, same: "[3]", warns: true},
	{keys: "stop_exit_codes", values: `false|""|[]`},
	{keys: "port", values: `" 3000 "|"3e3"|[3000]`, same: "3000"},
	{keys: "port", values: `0|"0"`},
	{keys: "port", values: `-1|70000|2.5`, warns: true},
	{keys: "disable_logs wait_ready shutdown_with_message merge_logs execute_command append_env_to_name", values: `0|""`},
	{keys: "source_map_support disable_source_map_support", values: `0|""`},
	{keys: "execute_command", values: `1|"1"`, same: "true"},
	{keys: "exec_mode exec_interpreter env filter_env increment_var instance_var cron_restart log_type", values: `false|0|""`},
	{keys: "out_file error_file log_file log_date_format node_args ignore_watch uid", values: `false|""`},
	{keys: "out_file error_file log_file log_date_format node_args ignore_watch", values: `0`},
	{keys: "uid gid", values: `[33]`, same: "33"},
	{keys: "namespace", values: `" shop "`, same: `"shop"`},
	{keys: "args node_args", values: `[1, null, true, ["a", "b"]]`, same: `["1", "null", "true", "a,b"]`},
	{keys: "watch", values: `""`},
	{keys: "watch", values: `[]`, same: "true"},
	{keys: "watch ignore_watch filter_env", values: `["a", null, ""]|[["a"]]`, same: `["a"]`},
	{keys: "ignore_watch", values: `["a", {}]`, same: `["a"]`, warns: true},
	{keys: "log_type", values: `"xml"`, warns: true, flags: true},
	{keys: "cron_restart", values: `" "|[]`},
	{keys: "cron_restart", values: `"0-59/60 * * * *"|"0/60 * * * *"`, same: `"0 * * * *"`, flags: true},
	{keys: "cron_restart", values: `"5-10/20 1/24 * * */8"`, same: `"5 1 * * 0"`, flags: true},
	{keys: "cron_restart", values: `"0 0 0/10 0/6 *"`, same: `"0 0 1,11,21,31 1,7 *"`, flags: true},
	{keys: "cron_restart", values: `"0 0 * * 7/2"`, same: `"0 0 * * 0"`, flags: true},
	{keys: "cron_restart", values: `"2030-01-01T00:00:00"`, warns: true, flags: true},
}

func TestValuesThatPM2Accepts(t *testing.T) {
	dir := place(t)
	fromFile := func(key, value string) (spec.App, []Warning, error) {
		if value != "" {
			value = key + ": " + value
		}
		apps, warnings, err := load(t, dir, "e.json", `{ script: "server.js", `+value+` }`)
		if err != nil {
			return spec.App{}, nil, err
		}
		return apps[0].WithDefaults(), warnings, nil
	}
	fromFlag := func(key, value string) (spec.App, []Warning, error) {
		set := flag.NewFlagSet("", flag.ContinueOnError)
		flags := NewFlags(set)
		if err := set.Set(strings.ReplaceAll(key, "_", "-"), strings.Trim(value, `"`)); err != nil {
			return spec.App{}, nil, err
		}
		app, warnings, err := flags.App(dir, []string{"PATH=" + filepath.Join(dir, "path")}, "server.js", nil)
		return app.WithDefaults(), warnings, err
	}
	for _, row := range pm2Values {
		readers := map[string]func(key, value string) (spec.App, []Warning, error){"key": fromFile}
		if row.flags {
			readers["flag"] = fromFlag
		}
		for form, read := range readers {
			for key := range strings.FieldsSeq(row.keys) {
				want, _, err := read(key, row.same)
				if err != nil {
					t.Fatalf("%s %s: %s: %v", form, key, row.same, err)
				}
				for value := range strings.SplitSeq(row.values, "|") {
					got, warnings, err := read(key, value)
					if err != nil || (len(warnings) > 0) != row.warns {
						t.Errorf("%s %s: %s: warnings %q, error %v", form, key, value, warnings, err)
					} else if d := cmp.Diff(want, got); d != "" {
						t.Errorf("%s %s: %s (-want +got):\n%s", form, key, value, d)
					}
				}
			}
		}
	}
}

func TestNumbersInEachFormat(t *testing.T) {
	dir := place(t)
	for name, source := range map[string]string{
		"a.yaml":      "script: server.js\ninstances: auto\nmax_restarts: .inf\nkill_timeout: 0x5dc\n",
		"b.yaml":      "script: server.js\ninstances: auto\nmax_restarts: 1e10\nkill_timeout: 1_500\n",
		"c.config.js": "module.exports = { script: 'server.js', instances: 'auto', max_restarts: Infinity, kill_timeout: 1500 }",
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := exec.LookPath("node"); err != nil {
				t.Skip("no node in PATH: install Node.js to run this test")
			}
			apps, warnings, err := load(t, dir, name, source, func(o *Source) { o.Environ = os.Environ() })
			if err != nil ||
				len(warnings) > 0 ||
				apps[0].Workers != 0 ||
				apps[0].Restart.Max != maxCount ||
				apps[0].Timeouts.Kill != 1.5 {
				t.Errorf("%+v %q %v", apps, warnings, err)
			}
		})
	}
}

// Unlike a PM2 file, meshnode.yaml gets an error for an invalid value instead of a guess.
func TestOwnFileRefusesLooseValues(t *testing.T) {
	dir := place(t)
	for line, refused := range map[string]bool{
		"instances: auto": false, "instances: many": true, "port: 70000": true, "kill_timeout: -1": true,
	} {
		_, _, err := load(t, dir, "meshnode.yaml", fmt.Sprintf("script: server.js\n%s\n", line))
		if (err != nil) != refused {
			t.Errorf("%s: %v", line, err)
		}
	}
}
