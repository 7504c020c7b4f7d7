package appfile

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"meshnode/node/config"
	"meshnode/store/spec"
)

// Option is one option of an app: a row of the table that the keys of app files, the flags of the command line, their help and the manual are
// made from. A new option stands beside its relatives: the help lists it there too.
type Option struct {
	Keys   string // Keys are the names of its key, the usual one first.
	Flags  string // Flags are the names of its flag, the long one first; empty = it has none.
	Usage  string // Usage is the help of the flag, its value in back quotes.
	Text   string // Text is what the manual says of the key; empty = Usage.
	Beside Beside // Beside is what the flag does beside an app file.
	Path   bool   // Path: its value leads to a file or a folder of the servers, which the app's own user may change.
	set    setter
	group  []Option // the keys of the object that is its value
}

// Beside is what a flag does beside an app file, which says how the app is to run.
type Beside uint8

const (
	// Refused is a flag that does not fit an app file.
	Refused Beside = iota
	// LeftOut is a flag of pm2 start that PM2 passes over.
	LeftOut
	// Counts is a flag of pm2 start that holds for the apps of the file.
	Counts
)

// table is every option of an app, in the order of the manual. What they say goes to c.
func table(c *choices) []Option {
	return slices.Concat(processOptions(c), variableOptions(c), workerOptions(c), restartOptions(c), stopOptions(c), logOptions(c), clientOptions(c), webOptions(c), siteRules(c), ownOptions(c), []Option{
		group("rollout", rolloutOptions(c)), group("health", healthOptions(c)), group("balance", balanceOptions(c)), group("limits", limitOptions(c)),
		group("log_rotate", rotateOptions(c)),
	}, placeOptions(c), serviceOptions(c), deployOptions(c), assetOptions(c))
}

// Options returns every option of an app, in the order of the manual. A key in a group stands behind the group's name and a dot.
func Options() []Option { return flat(table(new(choices))) }

func flat(table []Option) (out []Option) {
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

// group is an option whose value is an object with keys of its own.
func group(name string, known []Option) Option {
	return Option{Keys: name, group: known, set: setter{key: func(d *draft, v value) error {
		if v.kind != object {
			return fmt.Errorf("must be an object, and not %s", v.kind)
		}
		for _, e := range v.keys {
			i, _ := find(known, snake(e.key))
			if i < 0 {
				d.problem(e.line, name+"."+e.key, unknown(e.key, known))
				continue
			}
			if e.value.kind == null {
				continue
			}
			if err := known[i].set.key(d, e.value); err != nil {
				d.problem(e.line, name+"."+e.key, err)
			}
		}
		return nil
	}}}
}

// setter is how an option gets its value.
type setter struct {
	key  keySetter  // from a file
	flag flagSetter // nil = another option has the flag
}

type (
	keySetter  func(d *draft, v value) error
	flagSetter func(set *flag.FlagSet, name, usage string) // adds a flag to set
)

// into sets a field, from a key and from a flag that are read in different ways.
func into[T any](key func(value) (T, error), typed func(string) (T, error), field *T) setter {
	return setter{key: keyed(key, field), flag: flagged(typed, field)}
}

// same is into where a flag takes what a text in a file may be.
func same[T any](read func(value) (T, error), field *T) setter {
	return into(read, func(word string) (T, error) { return read(value{kind: text, word: word}) }, field)
}

func keyed[T any](read func(value) (T, error), field *T) keySetter {
	return func(_ *draft, v value) error {
		got, err := read(v)
		if err == nil {
			*field = got
		}
		return err
	}
}

// flagged sets a field. Nothing behind the flag is the default: so an option is taken back that an app has.
func flagged[T any](read func(string) (T, error), field *T) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		set.Func(name, usage, func(word string) (err error) {
			if *field, err = *new(T), nil; word != "" {
				*field, err = read(word)
			}
			return err
		})
	}
}

// loose is flagged for what may be any text in PM2, which passes over it beside an app file. What is wrong with it goes to wrong.
func loose[T any](read func(string) (T, error), field *T, wrong *error) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		set.Func(name, usage, func(word string) (err error) {
			if *field = *new(T); word == "" {
				return nil
			}
			if *field, err = read(word); err != nil {
				*wrong = fmt.Errorf("-%s: %w", name, err)
			}
			return nil
		})
	}
}

// each makes a list of what a flag says, which may be given many times. The list that an app has is replaced, by an empty one where nothing stands behind the flag.
func each[T any](read func(string) ([]T, error), field *[]T) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		begun := false
		set.Func(name, usage, func(word string) error {
			if !begun {
				begun, *field = true, nil
			}
			if word == "" {
				return nil
			}
			got, err := read(word)
			*field = append(*field, got...)
			return err
		})
	}
}

// variableFlag adds what a flag says of one variable of many. The app keeps its other variables: see variablesOver.
func variableFlag(field *[]string) flagSetter {
	return func(set *flag.FlagSet, name, usage string) {
		set.Func(name, usage, func(word string) error {
			*field = append(*field, word)
			return nil
		})
	}
}

// many sets a list.
func many(read func(string) ([]string, error), field *[]string) setter {
	return setter{key: keyed(value.texts, field), flag: each(read, field)}
}

// onOff sets a field that is true or false.
func onOff(field *bool) setter {
	return setter{key: keyed(value.flag, field), flag: func(set *flag.FlagSet, name, usage string) { set.BoolVar(field, name, false, usage) }}
}

// offOn is onOff for a key that is true where the field is false; its flag begins with "no-".
func offOn(field *bool) setter {
	return setter{flag: onOff(field).flag, key: keyed(func(v value) (bool, error) {
		on, err := v.flag()
		return !on, err
	}, field)}
}

// word sets a text.
func word(field *string) setter { return same(value.scalar, field) }

// period sets a time in seconds, of which 0 is the default: a flag that says it would say nothing.
func period(field *float64) setter { return into(value.seconds, positive, field) }

// count sets a number, of which 0 is the default, as with period.
func count(field *int) setter { return into(value.count, fromOne, field) }

// These functions read what is typed behind a flag, where that is not what a text in a file may be.

// positive reads a time in seconds. One of nothing would be the default, and is a mistake.
func positive(word string) (float64, error) {
	seconds, err := parseSeconds(word)
	if err == nil && seconds == 0 {
		err = fmt.Errorf("%q must be more than nothing", word)
	}
	return seconds, err
}

// fromOne reads a number, of which 0 would be the default, and is a mistake.
func fromOne(word string) (int, error) {
	n, err := strconv.Atoi(word)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%q is no number from 1", word)
	}
	return n, nil
}

// fromNone reads a number, of which 0 is none, as spec has it: negative.
func fromNone(word string) (int, error) {
	n, err := strconv.Atoi(word)
	if err != nil || n < 0 {
		return 0, fmt.Errorf("%q is no number from 0", word)
	}
	if n == 0 {
		n = -1
	}
	return n, nil
}

// among reads one of some words, once what is typed is spelled as they are.
func among[T ~string](allowed []T, spelled ...func(string) string) func(string) (T, error) {
	return func(word string) (T, error) {
		for _, spell := range spelled {
			word = spell(word)
		}
		return T(word), config.OneOf(word, texts(allowed))
	}
}

func plain(word string) (string, error) { return word, nil }

// asIs reads one entry of a list.
func asIs(word string) ([]string, error) { return []string{word}, nil }

// readNames reads entries of a list with commas or blanks between them.
func readNames(word string) ([]string, error) {
	return strings.FieldsFunc(word, func(r rune) bool { return r == ',' || r == ' ' }), nil
}

// splitLine reads words as a shell splits them.
func splitLine(line string) ([]string, error) {
	if line == "" {
		return nil, nil
	}
	return split(line)
}

func readPort(word string) ([]string, error) {
	addr := address(word)
	if spec.ValidateListen(addr) != nil {
		return nil, fmt.Errorf("%q is neither a port from 1 to 65535 nor an address like 10.0.0.1:3000", word)
	}
	return []string{addr}, nil
}

func readSignal(word string) (string, error) {
	if name := signal(word); slices.Contains(spec.StopSignals(), name) {
		return name, nil
	}
	return "", fmt.Errorf("%q cannot be; use one of %s", word, strings.Join(spec.StopSignals(), ", "))
}
