package appfile

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

// Option describes one app option. App file keys, command-line flags, their help and the manual are all generated from the table of
// options. Add a new option next to related ones, because the help follows the table's order.
type Option struct {
	Keys   string     // Keys are the space-separated key names, the canonical one first.
	Flags  string     // Flags are the space-separated flag names, the canonical one first; may be empty.
	Usage  string     // Usage is the flag's help text, with the argument name in backquotes.
	Text   string     // Text describes the key in the manual; it defaults to Usage.
	Policy FlagPolicy // Policy is the flag's effect when an app file is given too.
	Path   bool       // Path marks a value that names a file or folder on the servers, which the app's user may modify.
	set    setter
	group  []Option // nested options, if the value is an object
}

// FlagPolicy defines how a flag is treated when it is combined with an app file.
type FlagPolicy uint8

const (
	// Refused makes the flag an error.
	Refused FlagPolicy = iota
	// Ignored drops the flag, as pm2 start does.
	Ignored
	// Applied applies the flag to the file's apps, as pm2 start does.
	Applied
)

// optionTable returns all options in the order of the manual, with setters that write to c.
func optionTable(c *appConfig) []Option {
	return slices.Concat(processOptions(c), envOptions(c), workerOptions(c), restartOptions(c), stopOptions(c), logOptions(c),
		clientOptions(c), webOptions(c), siteRuleOptions(c), lifecycleOptions(c), []Option{
			newGroup("rollout", rolloutOptions(c)), newGroup("health", healthOptions(c)), newGroup("balance", balanceOptions(c)),
			newGroup("limits", limitOptions(c)),
			newGroup("log_rotate", rotateOptions(c)),
		}, placementOptions(c), serviceOptions(c), deployOptions(c), assetOptions(c))
}

// Options returns all app options in the order of the manual. Nested keys are named "group.key".
func Options() []Option { return flattenOptions(optionTable(new(appConfig))) }

func flattenOptions(table []Option) (out []Option) {
	for _, o := range table {
		if o.group == nil {
			out = append(out, o)
		}
		for _, inner := range o.group {
			inner.Keys = o.Keys + "." + inner.Keys
			out = append(out, inner)
		}
	}
	return out
}

func newGroup(name string, nested []Option) Option {
	return Option{Keys: name, group: nested, set: setter{key: func(d *draft, v value) error {
		if v.kind != object {
			return fmt.Errorf("must be an object, not %s", v.kind)
		}
		for _, e := range v.keys {
			i, _ := findOption(nested, toSnakeCase(e.key))
			if i < 0 {
				d.problem(e.line, name+"."+e.key, unknownKeyError(e.key, nested))
				continue
			}
			if e.value.kind == null {
				continue
			}
			if err := nested[i].set.key(d, e.value); err != nil {
				d.problem(e.line, name+"."+e.key, err)
			}
		}
		return nil
	}}}
}

// setter parses an option's value and stores it. The bind functions create setters for a given field.
type setter struct {
	key  keySetter  // for an app file
	flag flagSetter // nil if the option registers no flag
}

type (
	keySetter  func(d *draft, v value) error
	flagSetter func(set *flag.FlagSet, name, usage string) // adds a flag to set
)

// bindWith uses separate parsers for the key and the flag.
func bindWith[T any](readKey func(value) (T, error), parseFlag func(string) (T, error), field *T) setter {
	return setter{key: bindKey(readKey, field), flag: bindFlag(parseFlag, field)}
}

// bindValue uses one parser for both: the flag's argument is read like a string in a file.
func bindValue[T any](read func(value) (T, error), field *T) setter {
	return bindWith(read, func(arg string) (T, error) { return read(value{kind: text, word: arg}) }, field)
}

func bindKey[T any](read func(value) (T, error), field *T) keySetter {
	return func(_ *draft, v value) error {
		got, err := read(v)
		if err == nil {
			*field = got
		}
		return err
	}
}

// bindFlag stores a flag's parsed argument. An empty argument resets the field, which lets users clear an option of an existing app.
func bindFlag[T any](read func(string) (T, error), field *T) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		set.Func(name, usage, func(arg string) (err error) {
			if *field, err = *new(T), nil; arg != "" {
				*field, err = read(arg)
			}
			return err
		})
	}
}

// bindLaxFlag is like bindFlag, but saves a parse error in flagErr: with an app file, PM2 ignores these flags whatever their value.
func bindLaxFlag[T any](read func(string) (T, error), field *T, flagErr *error) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		set.Func(name, usage, func(arg string) (err error) {
			if *field = *new(T); arg == "" {
				return nil
			}
			if *field, err = read(arg); err != nil {
				*flagErr = fmt.Errorf("-%s: %w", name, err)
			}
			return nil
		})
	}
}

// bindRepeated collects a repeatable flag into a list that replaces the app's current one, even if the only argument is empty.
func bindRepeated[T any](read func(string) ([]T, error), field *[]T) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		cleared := false
		set.Func(name, usage, func(arg string) error {
			if !cleared {
				cleared, *field = true, nil
			}
			if arg == "" {
				return nil
			}
			got, err := read(arg)
			*field = append(*field, got...)
			return err
		})
	}
}

// bindEnvFlag collects raw arguments for updateVariables, which keeps the app's other variables.
func bindEnvFlag(field *[]string) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		set.Func(name, usage, func(arg string) error {
			*field = append(*field, arg)
			return nil
		})
	}
}

func bindList(read func(string) ([]string, error), field *[]string) setter {
	return setter{key: bindKey(value.texts, field), flag: bindRepeated(read, field)}
}

func bindBool(field *bool) setter {
	return setter{key: bindKey(value.flag, field), flag: func(set *flag.FlagSet, name, usage string) {
		set.BoolVar(field, name, false, usage)
	}}
}

// bindNegated is like bindBool, but stores the inverse of the key. The matching flag begins with "no-".
func bindNegated(field *bool) setter {
	return setter{flag: bindBool(field).flag, key: bindKey(func(v value) (bool, error) {
		on, err := v.flag()
		return !on, err
	}, field)}
}

func bindString(field *string) setter { return bindValue(value.scalar, field) }

// bindSeconds stores a duration in seconds. The flag rejects 0, which would silently select the default.
func bindSeconds(field *float64) setter { return bindWith(value.seconds, parsePositiveSeconds, field) }

// bindCount stores a count. As with bindSeconds, the flag rejects 0.
func bindCount(field *int) setter { return bindWith(value.count, parsePositiveInt, field) }

// The functions below parse flag arguments whose syntax differs from that of the key in a file.

func parsePositiveSeconds(arg string) (float64, error) {
	seconds, err := parseSeconds(arg)
	if err == nil && seconds == 0 {
		err = fmt.Errorf("%q must be more than 0", arg)
	}
	return seconds, err
}

func parsePositiveInt(arg string) (int, error) {
	n, err := strconv.Atoi(arg)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%q is not a whole number of 1 or more", arg)
	}
	return n, nil
}

// parseCountOrNone maps 0 to -1, which means "none" in package spec.
func parseCountOrNone(arg string) (int, error) {
	n, err := strconv.Atoi(arg)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%q is not a whole number of 0 or more", arg)
	}
	if n == 0 {
		n = -1
	}
	return n, nil
}

func enumParser[T ~string](allowed []T, normalizers ...func(string) string) func(string) (T, error) {
	return func(arg string) (T, error) {
		for _, normalize := range normalizers {
			arg = normalize(arg)
		}
		return T(arg), config.OneOf(arg, texts(allowed))
	}
}

func parseString(arg string) (string, error) { return arg, nil }

func parseItem(arg string) ([]string, error) { return []string{arg}, nil }

func splitNames(arg string) ([]string, error) {
	return strings.FieldsFunc(arg, func(r rune) bool { return r == ',' || r == ' ' }), nil
}

func splitLine(line string) ([]string, error) {
	if line == "" {
		return nil, nil
	}
	return split(line)
}

func readPort(arg string) ([]string, error) {
	addr := address(arg)
	if spec.ValidateListen(addr) != nil {
		return nil, fmt.Errorf("%q is neither a port from 1 to 65535 nor an address like 10.0.0.1:3000", arg)
	}
	return []string{addr}, nil
}

func readSignal(arg string) (string, error) {
	if name := signal(arg); slices.Contains(spec.StopSignals(), name) {
		return name, nil
	}
	return "", fmt.Errorf("%q is not a supported signal; use one of %s", arg, strings.Join(spec.StopSignals(), ", "))
}
