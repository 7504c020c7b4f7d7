package appfile

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

// storedKeys pairs the stored names that NameSetting cannot derive with their keys. "!" marks a key with the opposite meaning, and "-"
// a stored value that is no setting.
const storedKeys = `command:script dir:cwd workers:instances stopped:!autostart order:rollout.order
	timeouts.listen:listen_timeout timeouts.drain:drain_timeout timeouts.kill:kill_timeout timeouts.watch:rollout.watch
	process.user:uid process.group:gid process.stop_message:shutdown_with_message process.leave_tree:!treekill process.fork:exec_mode
	process.limits.cpu_cores:limits.cpu process.pm2:- process.environment:- process.typed:- brought:- prefers:-
	restart.off:!autorestart restart.max:max_restarts restart.delay:restart_delay restart.backoff:exp_backoff_restart_delay
	restart.max_memory:max_memory_restart restart.cron:cron_restart restart.replaces_run:overlap health.tcp:health.type
	health.grpc:health.type logs.off:disable_logs logs.merge:merge_logs logs.file:log_rotate.size logs.keep:log_rotate.keep
	logs.cap:log_rotate.cap logs.out:out_file logs.err:error_file logs.both:log_file logs.exact:- logs.date_format:log_date_format
	balance.no_confine:!balance.confine web.own_port_open:own_port web.own_port_callers:callers
	web.cache_pages:cache
	logs.json:log_type balance.no_retry:!balance.retry clients.connections:limits.connections
	clients.connections_per_client:limits.connections_per_client placement.nodes:on.nodes placement.zone:on.zone placement.tags:on.tag
	wave.workers:rollout.wave wave.percent:rollout.wave web.own_port_closed:!own_port web.assets.folders:assets web.assets.keep:keep_assets
	bundle.name:- bundle.project:- bundle.files:- bundle.bytes:- bundle.revision:- bundle.by:-`

var storedGroupRE = regexp.MustCompile(`^(process|restart|clients|placement|service|bundle|web\.rules|web)\.`)

// NameSetting translates a key and a value of spec.Diff to those of an app file. The key is empty for what is no setting.
func NameSetting(stored, value string) (key, text string) {
	isVariable := strings.HasPrefix(stored, "env.") || strings.HasPrefix(stored, "process.secret_env.")
	name, isTime := strings.CutSuffix(stored, "_seconds")
	name = strings.TrimSuffix(name, "_bytes")
	if isVariable {
		return strings.TrimPrefix(stored, "process."), value
	}
	key = storedGroupRE.ReplaceAllString(name, "")
	for pair := range strings.FieldsSeq(storedKeys) {
		from, to, _ := strings.Cut(pair, ":")
		if name == from || strings.HasPrefix(name, from+".") {
			key = to + name[len(from):]
		}
	}
	words := map[string]string{"process.fork": "fork", "restart.replaces_run": "replace", "health.tcp": "tcp", "health.grpc": "grpc",
		"logs.json": "json", "wave.percent": value + "%"}
	switch {
	case key == "-":
		return "", ""
	case key[0] == '!':
		return key[1:], strconv.FormatBool(value != "true")
	case name == "workers" && value == "0":
		return key, "max"
	case value == "":
		return key, ""
	case isTime:
		return key, value + "s"
	}
	return key, cmp.Or(words[name], value)
}

// findOptionOf returns the option of a key, which may go on into the option's value, like env.PORT.
func findOptionOf(key string) (name string, _ Option) {
	for _, o := range Options() {
		name, _, _ = strings.Cut(o.Keys, " ")
		if name != "" && (key == name || strings.HasPrefix(key, name+".")) {
			return name, o
		}
	}
	return "", Option{}
}

// FindOrigin says where the value of a key comes from. fallback describes how the app was defined, like "app file".
func FindOrigin(app spec.App, key, fallback string) string {
	name, option := findOptionOf(key)
	group, _, _ := strings.Cut(name, ".")
	flag, _, _ := strings.Cut(option.Flags, " ")
	saved, isSaved := app.Flags[flag]
	switch {
	case slices.Contains(app.Overrides, strings.TrimPrefix(key, "secret_")), slices.Contains(app.Overrides, group),
		key == "build" && app.BuildByFlag != "" && app.BuildByFlag == app.Bundle.Build,
		key == "shared_paths" && len(app.SharedByFlag) >= len(app.Bundle.SharedPaths),
		key == "uid" && isSaved && saved == app.Process.User:
		return "flag"
	case key == "shared_paths" && len(app.SharedByFlag) > 0:
		return fallback + " and flag"
	case isSaved:
		return fallback + ", or else flag"
	case slices.Contains(app.Defaults, key):
		return "chosen by meshnode"
	}
	return fallback
}

// RecordDefaults notes which of a deployed app's settings neither these flags nor its file (fileKeys) have named. given is the app before
// it got default variables, and old is the cluster's version. For an app that was created without the record, the answer is unknown.
func (f *Flags) RecordDefaults(app, given, old spec.App, fileKeys []string) spec.App {
	before := old.Defaults
	if old.Name != "" && before == nil {
		return app
	}
	defaults := []string{}
	inherits := old.Name != "" && fileKeys == nil
	for _, d := range spec.Diff(spec.App{}.WithDefaults(), app.WithDefaults()) {
		key, _ := NameSetting(d.Key, d.To)
		name, option := findOptionOf(key)
		variable, isVariable := strings.CutPrefix(key, "env.")
		_, wasGiven := given.Env[variable]
		isDefault := name == key &&
			(option.Flags != "" || key == "exec_mode") &&
			!f.isNamed(option, fileKeys) &&
			(!inherits || slices.Contains(before, key))
		if isVariable {
			isDefault = !wasGiven ||
				(inherits && slices.Contains(before, key) && old.Env[variable] == app.Env[variable])
		}
		if isDefault {
			defaults = append(defaults, key)
		}
	}
	slices.Sort(defaults)
	app.Defaults = defaults
	return app
}

func (f *Flags) isNamed(option Option, fileKeys []string) bool {
	group, _, _ := strings.Cut(option.Keys, ".")
	names := strings.Fields(group + " " + option.Flags) // the key port sets listen, whose flag is -port
	return slices.ContainsFunc(strings.Fields(option.Flags), f.IsSet) ||
		slices.ContainsFunc(fileKeys, func(key string) bool { return slices.Contains(names, toSnakeCase(key)) })
}

// MarkDefault adds a key to the settings that meshnode has chosen, if the app keeps that record.
func MarkDefault(app spec.App, key string) spec.App {
	if app.Defaults != nil {
		app.Defaults = slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(app.Defaults), key))))
	}
	return app
}
