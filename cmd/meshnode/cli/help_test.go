package cli

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/appfile"
)

// The help of start and run begins with the common flags and lists every flag once, in its group.
func TestHelpIsGrouped(t *testing.T) {
	for verb, lastGroup := range map[string]string{"start": "This command", "run": "The node"} {
		term := offline(t)
		term.run(t, "help -all "+verb)
		text := term.out.String()
		first, _, _ := strings.Cut(text[strings.Index(text, "Common flags:\n"):], "\n\n")
		if got := strings.Count(first, "\n"); got != 10 {
			t.Errorf("%s: %d flags come first:\n%s", verb, got, first)
		}
		fs := flag.NewFlagSet("", flag.ContinueOnError)
		v, _ := findVerb(verb)
		v.declare(fs)
		fs.VisitAll(func(f *flag.Flag) {
			if strings.HasPrefix(f.Usage, appfile.AliasUsage) || f.Usage == ignoredPM2Usage {
				return
			}
			listed := 0
			for line := range strings.Lines(text) {
				names, _, _ := strings.Cut(strings.TrimSpace(line), "  ")
				if strings.HasPrefix(line, "  -") && slices.Contains(strings.Fields(strings.ReplaceAll(names, ",", "")), "-"+f.Name) {
					listed++
				}
			}
			if listed != 1 {
				t.Errorf("help %s lists -%s %d times", verb, f.Name, listed)
			}
		})
		// The last group, for ungrouped flags, must contain no app flag.
		declared := map[string]bool{}
		apps := flag.NewFlagSet("", flag.ContinueOnError)
		appfile.NewFlags(apps)
		apps.VisitAll(func(f *flag.Flag) { declared[f.Name] = true })
		_, last, _ := strings.Cut(text, "\n"+lastGroup+":\n")
		last, _, _ = strings.Cut(last, "\n\n")
		for line := range strings.Lines(last) {
			if name := strings.TrimPrefix(strings.Fields(line)[0], "-"); declared[name] {
				t.Errorf("help %s: -%s has no subject", verb, name)
			}
		}
	}
}

// A flag that no group of the help names is listed with its neighbour in the table of options.
func TestNewFlagsHaveASubject(t *testing.T) {
	options := []appfile.Option{{Keys: "a", Flags: "a"}, {Keys: "b", Flags: "b x"}, {Keys: "most", Flags: "most"}, {Keys: "none"}, {Keys: "new", Flags: "new n"}, {Keys: "c", Flags: "c"}}
	got := addUngroupedFlags(options, []flagGroup{{"Most", "most"}, {"One", "a c"}, {"Two", "b"}, {"Rest", ""}})
	if d := cmp.Diff([]string{"most", "a c", "b new", ""}, []string{got[0].names, got[1].names, got[2].names, got[3].names}); d != "" {
		t.Error(d)
	}
}

// No help line wraps on an 80-column terminal. Usage lines and examples are exempt, so that they can be copied.
func TestHelpFitsTheScreen(t *testing.T) {
	term := offline(t)
	term.width = 80
	words := []string{"", "-all"}
	for _, v := range verbs() {
		words = append(words, v.name, v.name+" -all")
	}
	for _, word := range words {
		term.run(t, "help "+word)
		text, _, _ := strings.Cut(term.out.String(), "\nExamples:\n")
		for line := range strings.Lines(text) {
			if line = strings.TrimSuffix(line, "\n"); layout.Columns(line) > 80 && !strings.HasPrefix(line, "Usage: ") {
				t.Errorf("help %s: %d columns: %s", word, layout.Columns(line), line)
			}
		}
	}
}

func TestOverviewHasEveryCommandOnce(t *testing.T) {
	var listed, want []string
	for _, group := range commandGroups() {
		listed = append(listed, strings.Fields(group.names)...)
	}
	for _, v := range verbs() {
		want = append(want, v.name)
	}
	if d := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(listed))); d != "" {
		t.Error(d)
	}
}

func TestShortHelpLeadsToTheRest(t *testing.T) {
	for line, rare := range map[string]string{"help": "-advertise", "help deploy": "-kill-timeout", "help start": "-kill-timeout"} {
		term := offline(t)
		term.run(t, line)
		short := term.out.String()
		if strings.Count(short, "\n") > 40 || strings.Contains(short, rare) || !strings.Contains(short, "meshnode "+line+" -all\n") {
			t.Errorf("%s:\n%s", line, short)
		}
		if term.run(t, line+" -all"); !strings.Contains(term.out.String(), rare) {
			t.Errorf("%s -all lacks %s", line, rare)
		}
	}
}
