package cli

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/appfile"
)

func helpVerb() verb {
	return verb{
		name: "help", args: "[command]", brief: "list the commands, or show help for one",
		examples: []string{"meshnode help deploy", "meshnode help deploy -all", "meshnode help -man > meshnode.1"},
		declare: func(fs *flag.FlagSet) action {
			man := fs.Bool("man", false, "print the help of all commands as a man page")
			all := fs.Bool("all", false, "also show the flags that are rarely needed; without a command, describe all commands")
			return func(_ context.Context, c *console, in input) error {
				if *man {
					if err := in.noArgs(); err != nil {
						return err
					}
					return c.printText(manPage(c.version))
				}
				if len(in.args) == 0 {
					return c.helpOverview(*all)
				}
				v, ok := findVerb(in.args[0])
				if !ok {
					return c.unknownVerb(in.args[0])
				}
				return c.helpOn(v, *all)
			}
		},
	}
}

// helpOn prints the help of one verb.
func (c *console) helpOn(v verb, all bool) error {
	var b strings.Builder
	fmt.Fprintf(&b, "Usage: meshnode %s\n\n", strings.TrimSpace(v.name+" [flags] "+v.args))
	b.WriteString(reflowed([]string{upperFirst(v.brief) + "."}, c.width))
	b.WriteString(reflowed(v.more, c.width))
	if len(v.aliases) > 0 {
		fmt.Fprintf(&b, "\nAlso: %s\n", strings.Join(v.aliases, ", "))
	}
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	v.declare(fs)
	if v.groups == nil || all {
		b.WriteString(formatFlagGroups(fs, v.groups, c.width))
	} else {
		b.WriteString(formatFlagGroups(fs, func() []flagGroup { return v.groups()[:1] }, c.width))
		fmt.Fprintf(&b, "\nAll flags: meshnode help %s -all\n", v.name)
	}
	b.WriteString("\nExamples:\n")
	for _, line := range v.examples {
		b.WriteString("  " + line + "\n")
	}
	return c.printText(b.String())
}

// shortForms are the aliases of a verb that are quicker to type. Its own help has all of them.
func (v verb) shortForms() []string {
	return slices.DeleteFunc(slices.Clone(v.aliases), func(word string) bool { return len(word) > 4 })
}

// moreWidth is how wide the lines of a verb's help are at most (columns of a terminal).
const moreWidth = 95

// reflowed is a text for a screen of that width; 0 = as it is. Lines that begin with a blank are examples, and stay.
func reflowed(lines []string, width int) string {
	if width <= 0 || width >= moreWidth {
		return strings.Join(append(slices.Clone(lines), ""), "\n")
	}
	var out []string
	joined := false // the last line of out goes on
	for _, line := range lines {
		text := line != "" && line[0] != ' '
		if text && joined {
			last := len(out) - 1
			out = append(out[:last], layout.Wrap(out[last]+" "+line, width)...)
		} else if text {
			out = append(out, layout.Wrap(line, width)...)
		} else {
			out = append(out, line)
		}
		joined = text
	}
	return strings.Join(append(out, ""), "\n")
}

// flagHelp lists the named flags of fs; a flag whose usage is "same as -x" is shown beside x.
func flagHelp(fs *flag.FlagSet, names []string, width int) string {
	var t layout.Table
	for _, row := range flagRows(fs, names) {
		t.Row("  "+row.head, row.usage)
	}
	return t.Wrapped(width).String()
}

// flagRow is a flag as help shows it.
type flagRow struct{ name, head, usage string }

func flagRows(fs *flag.FlagSet, names []string) (out []flagRow) {
	short := map[string]string{}
	fs.VisitAll(func(f *flag.Flag) {
		if long, ok := strings.CutPrefix(f.Usage, appfile.AliasUsage); ok {
			short[long] = f.Name
		}
	})
	for _, name := range names {
		f := fs.Lookup(name)
		if strings.HasPrefix(f.Usage, appfile.AliasUsage) || f.Usage == ignoredPM2Usage {
			continue
		}
		value, usage := flag.UnquoteUsage(f)
		if b, ok := f.Value.(interface{ IsBoolFlag() bool }); ok && b.IsBoolFlag() {
			value = ""
		}
		name := "-" + f.Name
		if s, ok := short[f.Name]; ok {
			name = "-" + s + ", " + name
		}
		out = append(out, flagRow{"-" + f.Name, strings.TrimRight(name+" "+value, " "), strings.TrimSpace(strings.TrimPrefix(usage, value))})
	}
	return out
}

// flagNames are the names of all flags of fs, by the alphabet.
func flagNames(fs *flag.FlagSet) (out []string) {
	fs.VisitAll(func(f *flag.Flag) { out = append(out, f.Name) })
	return out
}

func upperFirst(s string) string {
	if s == "" {
		return s
	}
	return strings.ToUpper(s[:1]) + s[1:]
}
