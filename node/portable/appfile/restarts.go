package appfile

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"strconv"
	"strings"
	"time"

	"meshnode/node/portable/cron"
	"meshnode/store/spec"
)

func restartOptions(c *appConfig) []Option {
	r := &c.app.Restart
	return []Option{
		{Keys: "autorestart auto_restart", Flags: "no-autorestart", Policy: Ignored, Usage: "do not restart a worker that exits",
			Text: "`false`: do not restart a worker that exits", set: bindNegated(&r.Off)},
		{Keys: "watch", Flags: "watch", Path: true, Policy: Applied, Usage: "replace the workers when files in their folder change",
			Text: "replace the workers when files change: `true`, or the files and folders to watch",
			set: setter{flag: bindBool(&c.watching).flag,
				key: bindKey(func(v value) ([]string, error) { return v.textsOr(".") }, &c.watch)}},
		{Keys: "ignore_watch ignored_watch", Flags: "ignore-watch", Policy: Applied, Usage: "`patterns` files to ignore when watching",
			set: setter{key: setIgnoreWatch, flag: bindFlag(splitLine, &r.IgnoreWatch)}},
		{Keys: "watch_delay", Flags: "watch-delay", Policy: Ignored,
			Usage: "`time` delay after the last file change (default 1s; a bare number is in seconds, as in PM2)",
			Text:  "delay after the last file change (default 1s); as in PM2, a bare number is milliseconds, but seconds for the flag",
			set:   bindWith(value.seconds, readWatchDelay, &r.WatchDelay)},
		{Keys: "max_memory_restart", Flags: "max-memory-restart", Policy: Ignored,
			Usage: "`size` replace a worker that uses more memory than this, like 300M",
			set:   bindValue(value.bytes, &r.MaxMemory)},
		{Keys: "min_uptime", Flags: "min-uptime", Usage: "`time` a worker that exits sooner counts as a failed start (default 1s)",
			set: bindWith(func(v value) (float64, error) {
				seconds, err := v.seconds()
				return cmp.Or(seconds, 0.001), err // 0 means no minimum, but storing 0 would select the default
			}, parsePositiveSeconds, &r.MinUptime)},
		{Keys: "max_restarts", Flags: "max-restarts", Policy: Ignored,
			Usage: "`n` give up after this many failed starts in a row (default 16)",
			set: bindWith(func(v value) (int, error) {
				n, err := v.count()
				return max(n, 1), err // 0 means give up at the first failure, but storing 0 would select the default
			}, parsePositiveInt, &r.Max)},
		{Keys: "restart_delay", Flags: "restart-delay", Policy: Ignored, Usage: "`time` fixed restart delay (default exponential backoff)",
			set: bindValue(value.seconds, &r.Delay)},
		{Keys: "exp_backoff_restart_delay", Flags: "exp-backoff-restart-delay", Policy: Ignored,
			Usage: "`time` initial restart delay of the exponential backoff (default 100ms)",
			set:   bindValue(value.seconds, &r.Backoff)},
		{Keys: "stop_exit_codes", Flags: "stop-exit-codes", Policy: Ignored,
			Usage: "`codes` do not restart a worker that exits with these codes, like 0,42",
			set:   setter{key: bindKey(value.counts, &r.StopExitCodes), flag: bindLaxFlag(readExitCodes, &r.StopExitCodes, &c.flagErr)}},
		{Keys: "cron_restart cron", Flags: "cron-restart cron c", Policy: Ignored,
			Usage: "`pattern` when to replace the workers, like \"0 4 * * *\" or @daily",
			set:   setter{key: setCron, flag: bindFlag(readCron, &r.Cron)}},
		{Keys: "timeout", Flags: "timeout", Usage: "`time` time limit for each run of a job or step, like 30m (default no limit)",
			set: bindNonPM2("timeout", readTimeout, &r.Timeout)},
		{Keys: "overlap", Flags: "overlap", Usage: "`rule` if a job is due while still running: skip (default), or replace the old run",
			set: bindNonPM2("overlap", readOverlap, &r.ReplacesRun)},
	}
}

func healthOptions(c *appConfig) []Option {
	h := &c.app.Health
	return []Option{
		{Keys: "type", Text: "`http`, `grpc` for gRPC's health service, or `tcp` to connect only",
			set: bindValue(func(v value) (bool, error) {
				word, err := oneOf([]string{"http", "grpc", "tcp"})(v)
				h.GRPC = word == "grpc"
				return word == "tcp", err
			}, &h.TCP)},
		{Keys: "path", Flags: "health",
			Usage: "`path` health check: an HTTP path, grpc, or tcp (connect only)",
			Text:  "HTTP path to request; status 200 to 399 is healthy",
			set:   setter{key: bindKey(value.scalar, &h.Path), flag: bindHealthFlag(h)}},
		{Keys: "service", Text: "service that a gRPC check asks about (default the whole server)",
			set: bindValue(value.scalar, &h.Service)},
		{Keys: "interval", Text: "time between two checks (default 2s)", set: bindSeconds(&h.Interval)},
		{Keys: "timeout", Text: "how long a response may take (default 1s)", set: bindSeconds(&h.Timeout)},
		{Keys: "fall", Text: "failed checks in a row until a worker is unhealthy (default 3)", set: bindCount(&h.Fall)},
		{Keys: "rise", Text: "passed checks in a row until it is healthy again (default 2)", set: bindCount(&h.Rise)},
		{Keys: "hang", Text: "replace a Node.js worker whose event loop is blocked for this long (default 10s, 0 to disable)",
			set: bindValue(orNever, &h.Hang)}, // a duration; 0 or false turns it off
	}
}

// setIgnoreWatch drops JavaScript regular expressions with a warning, because only glob patterns are supported.
func setIgnoreWatch(d *draft, v value) error {
	patterns, err := v.texts()
	if err != nil {
		return err
	}
	if v.kind == text && d.pm2 { // PM2 splits a single string at spaces
		patterns = words(v.word)
	}
	d.app.Restart.IgnoreWatch = nil
	for _, p := range patterns {
		if d.file.isScript() &&
			len(p) > 2 &&
			p[0] == '/' &&
			p[len(p)-1] == '/' {
			d.warnOnce("ignore_watch: regular expressions are ignored; write patterns like node_modules or *.log")
			continue
		}
		d.app.Restart.IgnoreWatch = append(d.app.Restart.IgnoreWatch, p)
	}
	return nil
}

// readWatchDelay parses -watch-delay, the only PM2 duration flag for which a bare number means seconds.
func readWatchDelay(word string) (float64, error) {
	if n, err := strconv.ParseFloat(word, 64); err == nil && n > 0 {
		return n, nil
	}
	return parsePositiveSeconds(word)
}

func readExitCodes(list string) (codes []int, err error) {
	for _, word := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' }) {
		code, err := strconv.Atoi(word)
		if err != nil {
			return nil, fmt.Errorf("%q is not an exit code", word)
		}
		codes = append(codes, code)
	}
	return codes, nil
}

// bindHealthFlag accepts an HTTP path, "tcp" or "grpc". The check's interval and timeout are left unchanged.
func bindHealthFlag(h *spec.Health) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		set.Func(name, usage, func(word string) error {
			if h.Path, h.TCP, h.GRPC = word, word == "tcp", word == "grpc"; h.TCP || h.GRPC {
				h.Path = ""
			}
			return nil
		})
	}
}

// bindNonPM2 binds a key that PM2 lacks. A PM2 file may use the name for something else, so an invalid value there is only a warning.
func bindNonPM2[T any](key string, read func(string) (T, error), field *T) setter {
	return setter{flag: bindFlag(read, field), key: func(d *draft, v value) error {
		word, err := v.scalar()
		if err == nil {
			*field, err = read(word)
		}
		if err != nil && d.pm2 {
			d.warnOnce(fmt.Sprintf("%s is ignored: %v", key, err))
			return nil
		}
		return err
	}}
}

func readOverlap(word string) (bool, error) {
	word, err := oneOf([]string{"skip", "replace"})(value{kind: text, word: word})
	return word == "replace", err
}

// readTimeout requires a unit: a bare 3600 would mean milliseconds and end every run early.
func readTimeout(word string) (float64, error) {
	seconds, err := parseSeconds(word)
	if bare, _ := strconv.ParseFloat(word, 64); err != nil || bare != 0 {
		return 0, fmt.Errorf("%q is not a time with a unit, like 90s, 30m or 2h", clip(word))
	}
	return seconds, nil
}

// checkJob warns about timeout and time zone settings that do not have their apparent effect. It drops such a timeout.
func (d *draft) checkJob() {
	r := &d.app.Restart
	if d.pm2 && r.Timeout > 0 && !r.Off {
		r.Timeout = 0
		d.warnOnce("timeout is ignored: it applies only to jobs and steps, which have autorestart: false")
	}
	if zone := d.app.Env["TZ"]; zone != "" &&
		zone != "UTC" &&
		r.Cron != "" &&
		!strings.Contains(r.Cron, "TZ=") {
		d.warnOnce(fmt.Sprintf("cron uses the server's time zone, not the app's TZ; to set the zone, write %q", "TZ="+zone+" "+r.Cron))
	}
}

func setCron(d *draft, v value) error {
	pattern, err := v.scalar()
	if err != nil ||
		pattern == "" ||
		pattern == "0" ||
		pattern == "false" {
		d.app.Restart.Cron = ""
		return err
	}
	d.app.Restart.Cron = pattern
	err = checkCron(pattern)
	if errors.Is(err, errNeverDue) { // PM2 accepts this as a way to disable the schedule
		d.warnOnce("cron_restart: " + err.Error() + ", so it restarts nothing")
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

// errNeverDue reports a cron pattern that matches no day in the next five years.
var errNeverDue = errors.New("matches no date")

func checkCron(pattern string) error {
	if strings.Contains(strings.TrimSpace(pattern), " TZ=") {
		return errors.New(`the time zone comes first, like "TZ=Europe/Berlin 0 3 * * *"`)
	}
	schedule, err := cron.Parse(pattern)
	if err == nil && schedule.Next(time.Now()).IsZero() {
		return fmt.Errorf("%s %w", pattern, errNeverDue)
	}
	return err
}
