package appfile

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

// PM2 coerces values as JavaScript does, so it accepts far more than its manual lists. The functions here turn such a value into its
// canonical equivalent. Values that PM2 rejects pass through unchanged, so that the option's own parser reports them.

// maxCount is the largest count that an app can store.
const maxCount = 1 << 30

// conversion returns the canonical form of a value, and a warning if the result may surprise. A null result leaves the option unset.
type conversion func(v value) (canonical value, warning string)

func conversionFor(o Option) conversion {
	switch key, _, _ := strings.Cut(o.Keys, " "); key {
	case "instances":
		return convertInstances
	case "kill_timeout", "listen_timeout":
		return numericConversion(convertTimeout)
	case "restart_delay", "exp_backoff_restart_delay", "watch_delay":
		return numericConversion(convertDelay)
	case "min_uptime":
		return convertUptime
	case "max_memory_restart":
		return numericConversion(convertMemory)
	case "max_restarts":
		return numericConversion(convertRestarts)
	case "port":
		return numericConversion(convertPort)
	case "uid", "gid":
		return convertAccount
	case "stop_exit_codes":
		return convertExitCodes
	case "cron_restart":
		return convertCron
	case "args", "node_args":
		return convertArgs
	case "watch":
		return convertWatch
	case "ignore_watch", "filter_env":
		return convertPatterns
	case "log_type":
		return convertLogType
	case "namespace":
		return func(v value) (value, string) { v.word = strings.TrimSpace(v.word); return v, "" }
	case "execute_command":
		return convertExecute
	case "disable_logs", "wait_ready", "shutdown_with_message", "merge_logs", "append_env_to_name", "source_map_support",
		"disable_source_map_support":
		return convertSwitch
	case "exec_mode", "exec_interpreter", "env", "increment_var", "instance_var", "out_file", "error_file", "log_file", "log_date_format":
		return func(v value) (value, string) { return v.orUnset(), "" }
	}
	return func(v value) (value, string) { return v, "" }
}

// orUnset returns null for false, 0 and the empty string, which PM2 treats as a missing key.
func (v value) orUnset() value {
	if n, ok := v.toFloat(); !v.isPresent() ||
		(v.kind == number && ok && n == 0) {
		return value{}
	}
	return v
}

// toFloat parses a number or a numeric string in JavaScript or YAML notation.
func (v value) toFloat() (float64, bool) {
	word := strings.TrimSpace(v.word)
	if v.kind == number {
		word = strings.NewReplacer("_", "", ".inf", "inf", ".nan", "nan").Replace(strings.ToLower(word))
	} else if v.kind != text {
		return 0, false
	}
	if n, err := strconv.ParseFloat(word, 64); err == nil {
		finite := !math.IsNaN(n) && !math.IsInf(n, 0)
		return n, finite || v.kind == number || strings.HasSuffix(word, "Infinity")
	}
	n, err := strconv.ParseInt(word, 0, 64)
	return float64(n), err == nil
}

func numberValue(n float64) value {
	return value{kind: number, word: strconv.FormatFloat(n, 'f', -1, 64)}
}

// unwrapNumber mimics PM2's coercion to a number: a one-element list yields its element, and a blank value, false or NaN yields null.
func unwrapNumber(v value) value {
	for v.kind == list && len(v.list) <= 1 {
		if len(v.list) == 0 {
			return value{}
		}
		v = v.list[0]
	}
	if n, ok := v.toFloat(); (ok && math.IsNaN(n)) ||
		!v.isPresent() ||
		(v.kind == text && strings.TrimSpace(v.word) == "") {
		return value{}
	}
	return v
}

func numericConversion(convert func(float64) (value, string)) conversion {
	return func(v value) (value, string) {
		v = unwrapNumber(v)
		if n, ok := v.toFloat(); ok {
			return convert(n)
		}
		return v, ""
	}
}

var leadingInteger = regexp.MustCompile(`^[+-]?\d+`)

// convertInstances uses the leading digits of a string. A string without them means one worker per core.
func convertInstances(v value) (value, string) {
	if v.kind != text {
		v = unwrapNumber(v)
	}
	n, ok := v.toFloat()
	word := strings.TrimSpace(v.word)
	switch digits := leadingInteger.FindString(word); {
	case ok && !math.IsNaN(n) && !math.IsInf(n, 0):
		return numberValue(float64(int64(max(n, -spec.MaxWorkers)))), ""
	case v.kind != text || meansAllCores(word):
		return v, ""
	case digits != "":
		return value{kind: number, word: digits}, fmt.Sprintf("%s is read as %s, as in PM2", v.shown(), clip(digits))
	}
	return value{kind: text, word: "max"}, v.shown() + " is not a number, so it means one worker per CPU core, as in PM2"
}

// convertDelay caps a delay, and drops one that is not positive: Node.js does not wait for a negative time.
func convertDelay(ms float64) (value, string) {
	switch longest := float64(spec.MaxTimeout * 1000); {
	case ms <= 0:
		return value{}, ""
	case ms > longest:
		return numberValue(longest), "the longest possible time, 24h, is used instead"
	}
	return numberValue(ms), ""
}

// convertTimeout treats 0 as the default. A negative timeout expires at once.
func convertTimeout(ms float64) (value, string) {
	if ms < 0 {
		ms = 1
	}
	return convertDelay(ms)
}

func convertUptime(v value) (value, string) {
	v = unwrapNumber(v)
	ms, ok := v.toFloat()
	if seconds, err := v.seconds(); !ok && err == nil {
		ms = seconds * 1000
	}
	if ms <= 0 {
		return v, ""
	}
	return convertDelay(ms)
}

func convertMemory(size float64) (value, string) {
	switch {
	case size < 0:
		return value{}, "a negative limit is ignored"
	case size > 1<<60: // too large to store, so no limit
		return value{}, ""
	}
	return numberValue(size), ""
}

func convertRestarts(n float64) (value, string) {
	if n >= 0 {
		n = min(max(math.Ceil(n), 1), maxCount)
	}
	return numberValue(n), ""
}

func convertPort(n float64) (value, string) {
	switch {
	case n == 0:
		return value{}, ""
	case n < 0 || n > math.MaxUint16 || n != math.Trunc(n):
		return value{}, fmt.Sprintf("%v is not a port from 1 to 65535, and is ignored", n)
	}
	return numberValue(n), ""
}

// convertAccount converts a user or group. It keeps 0, which is root, and a name of only spaces, which is an error.
func convertAccount(v value) (value, string) {
	switch {
	case v.kind == list && len(v.list) == 1 && v.list[0].isPresent():
		return v.list[0], ""
	case !v.isPresent():
		return value{}, ""
	}
	return v, ""
}

// convertExitCodes drops the entries that no exit code can equal.
func convertExitCodes(v value) (_ value, warning string) {
	if _, ok := v.toFloat(); ok {
		v = value{kind: list, list: []value{v}}
	}
	if v.kind != list {
		return unwrapNumber(v), ""
	}
	codes := value{kind: list}
	for _, e := range v.list {
		if n, ok := e.toFloat(); ok &&
			n >= 0 &&
			n <= maxCount &&
			n == math.Trunc(n) {
			codes.list = append(codes.list, numberValue(n))
		} else if e.kind != null {
			warning = e.shown() + " is not an exit code, and is ignored"
		}
	}
	return codes, warning
}

// convertArgs turns each element of a list into the string that Node.js would pass to the program.
func convertArgs(v value) (value, string) {
	if v.kind != list {
		return v.orUnset(), ""
	}
	args := value{kind: list}
	for _, e := range v.list {
		args.list = append(args.list, value{kind: text, word: e.jsString()})
	}
	return args, ""
}

// jsString converts v to a string as JavaScript does.
func (v value) jsString() string {
	switch v.kind {
	case null:
		return "null"
	case object:
		return "[object Object]"
	case list:
		parts := make([]string, len(v.list))
		for i, e := range v.list {
			if e.kind != null {
				parts[i] = e.jsString()
			}
		}
		return strings.Join(parts, ",")
	}
	return v.word
}

// convertWatch reads an empty list as the app's folder.
func convertWatch(v value) (value, string) {
	if v.kind == list && len(v.list) == 0 {
		return value{kind: boolean, word: "true"}, ""
	}
	return convertPatterns(v)
}

// convertPatterns flattens a list, and drops the entries that match nothing.
func convertPatterns(v value) (_ value, warning string) {
	if v.kind != list {
		return v.orUnset(), ""
	}
	patterns := value{kind: list}
	for rest := v.list; len(rest) > 0; {
		e := rest[0]
		switch rest = rest[1:]; {
		case e.kind == list:
			rest = slices.Concat(e.list, rest)
		case e.kind == object:
			warning = "an object in the list is ignored"
		case e.isPresent():
			patterns.list = append(patterns.list, e)
		}
	}
	return patterns, warning
}

func convertLogType(v value) (value, string) {
	if v = v.orUnset(); v.kind == text && v.word != "json" && v.word != "raw" {
		return value{}, v.shown() + " is not json, so it means raw, as in PM2"
	}
	return v, ""
}

// convertSwitch converts a boolean option. It keeps false, which some options distinguish from a missing key.
func convertSwitch(v value) (value, string) {
	if v.kind == boolean {
		return v, ""
	}
	return v.orUnset(), ""
}

func convertExecute(v value) (value, string) {
	if n, _ := v.toFloat(); n == 1 {
		return value{kind: boolean, word: "true"}, ""
	}
	return convertSwitch(v)
}
