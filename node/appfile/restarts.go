package appfile

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"

	"meshnode/node/cron"
	"meshnode/store/spec"
)

// restartOptions say when workers are started again, or replaced.
func restartOptions(c *choices) []Option {
	r := &c.app.Restart
	return []Option{
		{Keys: "autorestart auto_restart", Flags: "no-autorestart", Beside: LeftOut, Usage: "leave a worker that ended by itself ended",
			Text: "`false`: do not restart a worker that exits",
			set:  offOn(&r.Off)},
		{Keys: "watch", Flags: "watch", Path: true, Beside: Counts, Usage: "replace the workers when files in their folder change",
			Text: "`true`, or files and folders whose change replaces the workers",
			set:  setter{flag: onOff(&c.watching).flag, key: keyed(func(v value) ([]string, error) { return v.textsOr(".") }, &c.watch)}},
		{Keys: "ignore_watch ignored_watch", Flags: "ignore-watch", Beside: Counts, Usage: "`patterns` files whose change does not count",
			set: setter{key: setIgnored, flag: flagged(splitLine, &r.IgnoreWatch)}},
		{Keys: "watch_delay", Flags: "watch-delay", Beside: LeftOut, Usage: "`time` how long after the last change (default 1s; a bare number is in seconds, as in PM2)",
			Text: "how long after the last change the workers are replaced (default 1s; a bare number is in seconds, as in PM2)",
			set:  into(value.seconds, readWatchDelay, &r.WatchDelay)},
		{Keys: "max_memory_restart", Flags: "max-memory-restart", Beside: LeftOut, Usage: "`size` replace a worker that uses more memory, like 300M",
			set: same(value.bytes, &r.MaxMemory)},
		{Keys: "min_uptime", Flags: "min-uptime", Usage: "`time` how long a worker must live for its start to count as good (default 1s)",
			set: into(func(v value) (float64, error) {
				s, err := v.seconds()
				return cmp.Or(s, 0.001), err // none is needed, and not the default
			}, positive, &r.MinUptime)},
		{Keys: "max_restarts", Flags: "max-restarts", Beside: LeftOut, Usage: "`n` failed starts in a row until it is given up (default 16)",
			set: into(func(v value) (int, error) {
				n, err := v.count()
				return max(n, 1), err // the first failed start ends it, and not the default
			}, fromOne, &r.Max)},
		{Keys: "restart_delay", Flags: "restart-delay", Beside: LeftOut, Usage: "`time` fixed wait before a start (default one that grows)",
			set: same(value.seconds, &r.Delay)},
		{Keys: "exp_backoff_restart_delay", Flags: "exp-backoff-restart-delay", Beside: LeftOut, Usage: "`time` first of the growing waits before a start (default 100ms)",
			set: same(value.seconds, &r.Backoff)},
		{Keys: "stop_exit_codes", Flags: "stop-exit-codes", Beside: LeftOut, Usage: "`codes` exit codes after which a worker is not started again, like 0,42",
			set: setter{key: keyed(value.counts, &r.StopExitCodes), flag: loose(readExitCodes, &r.StopExitCodes, &c.wrong)}},
		{Keys: "cron_restart cron", Flags: "cron-restart cron c", Beside: LeftOut, Usage: "`pattern` when to replace the workers, like \"0 4 * * *\" or @daily",
			set: setter{key: setCron, flag: flagged(readCron, &r.Cron)}},
		{Keys: "timeout", Flags: "timeout", Usage: "`time` how long a run of a job or a step may take, like 30m (default no limit)",
			set: setOwnKey("timeout", readTimeout, &r.Timeout)},
		{Keys: "overlap", Flags: "overlap", Usage: "`rule` when a job still runs at its next time: skip that time (default), or replace",
			set: setOwnKey("overlap", readOverlap, &r.ReplacesRun)},
	}
}

// healthOptions say how a node tells that a worker is well.
func healthOptions(c *choices) []Option {
	h := &c.app.Health
	return []Option{
		{Keys: "type", Text: "`http`, `grpc` for gRPC's health service, or `tcp` to connect only",
			set: same(func(v value) (bool, error) {
				word, err := oneOf([]string{"http", "grpc", "tcp"})(v)
				h.GRPC = word == "grpc"
				return word == "tcp", err
			}, &h.TCP)},
		{Keys: "path", Flags: "health", Usage: "`path` what to ask a worker for over HTTP, to see that it is well; or grpc; or tcp, to connect only",
			Text: "path that is asked for over HTTP; 200 to 399 is healthy",
			set:  setter{key: keyed(value.scalar, &h.Path), flag: healthFlag(h)}},
		{Keys: "service", Text: "service that a gRPC check asks about (default the whole server)", set: same(value.scalar, &h.Service)},
		{Keys: "interval", Text: "time between two checks (default 2s)", set: period(&h.Interval)},
		{Keys: "timeout", Text: "how long a response may take (default 1s)", set: period(&h.Timeout)},
		{Keys: "fall", Text: "failed checks in a row until a worker is unhealthy (default 3)", set: count(&h.Fall)},
		{Keys: "rise", Text: "passed checks in a row until it is healthy again (default 2)", set: count(&h.Rise)},
		{Keys: "hang", Text: "how long the event loop of a Node.js worker may be blocked before it is replaced (default 10s, 0 for ever)",
			set: same(orNever, &h.Hang)},
	}
}

// setIgnored leaves regular expressions out: patterns are another language.
func setIgnored(d *draft, v value) error {
	patterns, err := v.texts()
	if err != nil {
		return err
	}
	if v.kind == text && d.pm2 { // PM2 splits one text at its blanks
		patterns = words(v.word)
	}
	d.app.Restart.IgnoreWatch = nil
	for _, p := range patterns {
		if d.file.isScript() && len(p) > 2 && p[0] == '/' && p[len(p)-1] == '/' {
			d.warnOnce("ignore_watch: regular expressions are left out; write patterns like node_modules or *.log")
			continue
		}
		d.app.Restart.IgnoreWatch = append(d.app.Restart.IgnoreWatch, p)
	}
	return nil
}

// readWatchDelay reads a time of which PM2 has the bare number in seconds on the command line, unlike all others.
func readWatchDelay(word string) (float64, error) {
	if n, err := strconv.ParseFloat(word, 64); err == nil && n > 0 {
		return n, nil
	}
	return positive(word)
}

func readExitCodes(list string) (codes []int, err error) {
	for _, word := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' }) {
		code, err := strconv.Atoi(word)
		if err != nil {
			return nil, fmt.Errorf("%q is no exit code", word)
		}
		codes = append(codes, code)
	}
	return codes, nil
}

// healthFlag takes a path to ask for, or the word tcp. How often is asked, and for how long, stays.
func healthFlag(h *spec.Health) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		set.Func(name, usage, func(word string) error {
			if h.Path, h.TCP, h.GRPC = word, word == "tcp", word == "grpc"; h.TCP || h.GRPC {
				h.Path = ""
			}
			return nil
		})
	}
}

// setOwnKey is for a key that PM2 does not have. In its files, people may have meant something else by it.
func setOwnKey[T any](key string, read func(string) (T, error), field *T) setter {
	return setter{flag: flagged(read, field), key: func(d *draft, v value) error {
		word, err := v.scalar()
		if err == nil {
			*field, err = read(word)
		}
		if err != nil && d.pm2 {
			d.warnOnce(fmt.Sprintf("%s is left out: %v", key, err))
			return nil
		}
		return err
	}}
}

func readOverlap(word string) (bool, error) {
	word, err := oneOf([]string{"skip", "replace"})(value{kind: text, word: word})
	return word == "replace", err
}

// readTimeout wants a unit: as milliseconds, a bare 3600 would end each run early.
func readTimeout(word string) (float64, error) {
	seconds, err := parseSeconds(word)
	if bare, _ := strconv.ParseFloat(word, 64); err != nil || bare != 0 {
		return 0, fmt.Errorf("%q is no time with a unit, like 90s, 30m or 2h", clip(word))
	}
	return seconds, nil
}

// checkJob warns of keys that do not do what they seem to.
func (d *draft) checkJob() {
	r := &d.app.Restart
	if d.pm2 && r.Timeout > 0 && !r.Off {
		r.Timeout = 0
		d.warnOnce("timeout is left out: it limits a job or a step, which has autorestart: false")
	}
	if zone := d.app.Env["TZ"]; zone != "" && zone != "UTC" && r.Cron != "" && !strings.Contains(r.Cron, "TZ=") {
		d.warnOnce(fmt.Sprintf("cron uses the server's time zone, and not the app's TZ; to name one, write %q", "TZ="+zone+" "+r.Cron))
	}
}

func setCron(d *draft, v value) error {
	pattern, err := v.scalar()
	if err != nil || pattern == "" || pattern == "0" || pattern == "false" {
		d.app.Restart.Cron = ""
		return err
	}
	d.app.Restart.Cron = pattern
	err = checkCron(pattern)
	if errors.Is(err, errNever) { // a way to switch it off, which PM2 takes
		d.warnOnce("cron_restart: " + err.Error() + ", so nothing is restarted by it")
		return nil
	}
	return err
}

func readCron(pattern string) (string, error) {
	if pattern == "0" { // how PM2 turns it off
		return "", nil
	}
	return pattern, checkCron(pattern)
}

// errNever is a pattern that names a day which no year has, or none of the next five.
var errNever = errors.New("never comes")

// checkCron reports why a pattern says no times.
func checkCron(pattern string) error {
	if strings.Contains(strings.TrimSpace(pattern), " TZ=") {
		return errors.New(`the time zone comes first, like "TZ=Europe/Berlin 0 3 * * *"`)
	}
	times, err := cron.Parse(pattern)
	if err == nil && times.Next(time.Now()).IsZero() {
		return fmt.Errorf("%s %w", pattern, errNever)
	}
	return err
}
