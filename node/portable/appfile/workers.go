package appfile

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

func workerOptions(c *appConfig) []Option {
	return []Option{
		{Keys: "instances", Flags: "i instances", Policy: Ignored,
			Usage: "`n` workers per server, or max for one per CPU core (default max for a new script, 1 in an app file)",
			Text: "workers on each server (default 1), or `max` (also `auto`) for one per CPU core; " +
				"`-1` is the number of CPU cores minus one, counted on the server where you run the command (from a laptop: the smallest)",
			set: setter{key: bindKey(value.scalar, &c.instances), flag: func(set *flag.FlagSet, name, usage string) {
				set.Func(name, usage, func(word string) error {
					c.instances = cmp.Or(word, "max")
					return nil
				})
			}}},
		{Keys: "exec_mode exec_type", Text: "`fork`: each worker is a standalone program; `cluster`: workers of the `cluster` module",
			set: setter{key: bindKey(oneOf([]string{"fork", "cluster"}, func(word string) string {
				return strings.TrimSuffix(word, "_mode")
			}), &c.execMode)}},
		{Keys: "execute_command", Flags: "execute-command x", Policy: Ignored,
			Usage: "run each Node.js worker as a standalone program, like PM2's fork mode",
			set:   setter{key: bindKey(value.flag, &c.execute), flag: bindBool(&c.app.Process.Fork).flag}},
		{Keys: "port", Flags: "port", Usage: "`port` port or host:port that clients connect to; append /udp for UDP; " +
			"repeatable (Node.js apps seldom need it)",
			Text: "the port that clients connect to, like `listen`; for a Node.js app in PM2's files, like `PORT` in `env`",
			set:  setter{flag: bindRepeated(readPort, &c.app.Listen), key: bindKey(value.scalar, &c.port)}},
		{Keys: "autostart", Flags: "no-autostart", Policy: Ignored, Usage: "register the app without starting it",
			Text: "`false`: register the app without starting it", set: bindNegated(&c.app.Stopped)},
		{Keys: "wait_ready", Flags: "wait-ready", Policy: Ignored,
			Usage: "wait for each worker to report that it is ready: process.send('ready') or READY=1",
			set:   bindBool(&c.app.WaitReady)},
		{Keys: "listen_timeout", Flags: "listen-timeout", Policy: Ignored,
			Usage: "`time` how long a worker may take to get ready (default 30s)",
			set:   bindSeconds(&c.app.Timeouts.Listen)},
	}
}

func stopOptions(c *appConfig) []Option {
	return []Option{
		{Keys: "kill_timeout", Flags: "kill-timeout k", Policy: Ignored,
			Usage: "`time` how long a worker may take to exit before it is killed (default 10s; 30s if it has no port)",
			set:   bindSeconds(&c.app.Timeouts.Kill)},
		{Keys: "shutdown_with_message", Flags: "shutdown-with-message", Policy: Ignored,
			Usage: "send a Node.js worker the message 'shutdown' instead of the stop signal",
			Text:  "send a Node.js worker the message `shutdown` instead of the stop signal",
			set:   bindBool(&c.app.Process.StopMessage)},
		{Keys: "treekill tree_kill", Flags: "no-treekill", Policy: Ignored, Usage: "do not stop a worker's child processes",
			Text: "`false`: do not stop a worker's child processes", set: bindNegated(&c.app.Process.LeaveTree)},
		{Keys: "pid_file pid pm_pid_path", Text: "ignored, with a warning; use `meshnode pid <app>`",
			set: setter{key: func(d *draft, _ value) error {
				d.warnOnce("pid_file: no PID file is written; use: meshnode pid <app>")
				return nil
			}}},
	}
}

// lifecycleOptions returns the worker options that have no PM2 equivalent.
func lifecycleOptions(c *appConfig) []Option {
	modes := []spec.Mode{spec.ModeAuto, spec.ModeCluster, spec.ModeSocket, spec.ModePort}
	return []Option{
		{Keys: "mode", Flags: "mode", Usage: "`mode` how workers get connections: auto, cluster, socket or port (default auto)",
			set: setter{flag: bindFlag(enumParser(modes), &c.app.Mode), key: func(d *draft, v value) (err error) {
				if d.pm2 && slices.Contains([]string{"fork", "production", "development"}, v.word) {
					d.file.ignore("mode") // PM2 has no such key, and these values mean something else
					return nil
				}
				d.app.Mode, err = oneOf(modes)(v)
				return err
			}}},
		{Keys: "stop_signal", Flags: "stop-signal", Usage: "`signal` signal that stops a worker (default SIGTERM)",
			Text: "signal that stops a worker (default SIGTERM; in PM2's files SIGINT)",
			set:  bindWith(oneOf(spec.StopSignals(), signal), readSignal, &c.app.Process.StopSignal)},
		{Keys: "drain_timeout", Flags: "drain-timeout",
			Usage: "`time` how long to wait for open connections before stopping a worker (default 30s)",
			set:   bindSeconds(&c.app.Timeouts.Drain)},
	}
}

func rolloutOptions(c *appConfig) []Option {
	orders := []spec.Order{spec.OrderStartFirst, spec.OrderStopFirst}
	dashed := func(word string) string { return strings.ReplaceAll(word, "_", "-") }
	return []Option{
		{Keys: "order", Flags: "order", Usage: "`order` how workers are replaced: start-first or stop-first (default start-first)",
			set: bindWith(oneOf(orders, dashed), enumParser(orders), &c.app.Order)},
		{Keys: "watch", Flags: "watch-time",
			Usage: "`time` how long a new release's worker must stay up before it replaces an old one (default 1s, 0 to skip)",
			set:   bindValue(orNever, &c.app.Timeouts.Watch)}, // a duration; 0 or false turns it off
		{Keys: "wave", Flags: "wave",
			Usage: "`n` maximum number or percentage of the cluster's workers to replace at once (default 50%)",
			set:   bindValue(readWave, &c.app.Wave)},
	}
}

// readWave reads how many workers a rollout replaces at a time: a count, or a percentage like 25%.
func readWave(v value) (spec.Wave, error) {
	word, err := v.scalar()
	if err != nil {
		return spec.Wave{}, err
	}
	digits, isPercent := strings.CutSuffix(strings.TrimSpace(word), "%")
	switch n, err := strconv.Atoi(strings.TrimSpace(digits)); {
	case err != nil ||
		n < 1 ||
		(isPercent && n > 100):
		return spec.Wave{}, fmt.Errorf("%q is neither a number of workers like 1 nor a percentage like 25%%", clip(word))
	case isPercent:
		return spec.Wave{Percent: n}, nil
	default:
		return spec.Wave{Workers: n}, nil
	}
}

func placementOptions(c *appConfig) []Option {
	return []Option{
		{Keys: "total", Flags: "total",
			Usage: "`n` workers in the whole cluster, instead of -i per server; with 1, two never run at once",
			Text:  "workers in the whole cluster, instead of `instances` per server; with 1, two never run at once",
			set:   bindCount(&c.app.Placement.Total)},
		{Keys: "pinned", Flags: "pinned",
			Usage: "with -total: keep workers on their server, with their data, even while it is down",
			Text:  "with `total`: keep workers on their server, even while it is down", set: bindBool(&c.app.Placement.Pinned)},
		newGroup("on", []Option{
			{Keys: "nodes node", Flags: "on-node", Usage: "`names` run only on these servers",
				Text: "servers that may run the app, by name", set: bindList(splitNames, &c.app.Placement.Nodes)},
			{Keys: "zone", Flags: "on-zone", Usage: "`zone` run only on servers in this zone", set: bindString(&c.app.Placement.Zone)},
			{Keys: "tag tags", Flags: "on-tag", Usage: "`k=v` run only on servers with this tag; repeatable",
				Text: "tags that a server must have: `\"disk=ssd\"`, a list, or an object", set: bindTags(&c.app.Placement.Tags)},
		}),
	}
}

// bindTags stores k=v pairs, written as for a server's -tag flag. An app file may also use an object.
func bindTags(field *map[string]string) setter {
	return setter{flag: func(set *flag.FlagSet, name, usage string) {
		cleared := false
		set.Func(name, usage, func(word string) error {
			if !cleared { // the flag replaces the app's current tags
				cleared, *field = true, make(map[string]string)
			}
			if word == "" {
				return nil
			}
			tags, err := readTags([]string{word})
			maps.Copy(*field, tags)
			return err
		})
	}, key: bindKey(func(v value) (map[string]string, error) {
		if v.kind == object {
			return v.object()
		}
		words, err := v.texts()
		if err != nil {
			return nil, err
		}
		return readTags(words)
	}, field)}
}

func readTags(words []string) (map[string]string, error) {
	out := make(map[string]string, len(words))
	for _, w := range words {
		k, v, ok := strings.Cut(w, "=")
		if !ok || k == "" {
			return nil, fmt.Errorf("%q is not of the form NAME=value", clip(w))
		}
		out[k] = v
	}
	return out, nil
}

// deployOptions returns the options that only the deploy command uses; start ignores them.
func deployOptions(c *appConfig) []Option {
	return []Option{
		{Keys: "shared_paths", Path: true, Text: "with `deploy`: files and folders of the project that persist across releases, " +
			"separately on each server: `[uploads, data/app.db]`",
			set: setter{key: bindKey(value.texts, &c.app.Bundle.SharedPaths)}},
		{Keys: "scratch_paths", Path: true, Text: "with `deploy`: what the app writes, and no later release, copy or snapshot needs: " +
			"`[thumbnails, '*.part']`",
			set: setter{key: bindKey(value.texts, &c.app.ScratchPaths)}},
		{Keys: "build", Text: "with `deploy`: a command that runs in the project's folder before its files are packed, " +
			"such as `npm ci && npm run build`",
			set: setter{key: bindKey(value.scalar, &c.app.Bundle.Build)}},
	}
}
