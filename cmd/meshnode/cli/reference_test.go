package cli

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/node/portable/appfile"
	"meshnode/node/portable/config"
)

// The tables in docs/reference.md match the program's flags and app file keys; -update regenerates them.
func TestReference(t *testing.T) {
	nodeFlags := flag.NewFlagSet("", flag.ContinueOnError)
	config.NewFlags(nodeFlags)
	var b strings.Builder
	b.WriteString("| flag | variable | key of the settings file | |\n| --- | --- | --- | --- |\n")
	nodeFlags.VisitAll(func(f *flag.Flag) {
		key := strings.ReplaceAll(f.Name, "-", "_")
		value, usage := flag.UnquoteUsage(f)
		if g, ok := f.Value.(interface{ IsBoolFlag() bool }); ok && g.IsBoolFlag() {
			value = ""
		}
		fmt.Fprintf(&b, "| `%s` | `%s%s` | `%s` | %s |\n", cell("-"+f.Name+" "+value, ""), config.EnvPrefix, strings.ToUpper(key), key, cell(usage, value))
	})
	checkSection(t, "flags", b.String())

	b.Reset()
	b.WriteString("| key | also | `start` | |\n| --- | --- | --- | --- |\n")
	startFlags := flag.NewFlagSet("", flag.ContinueOnError)
	startVerb().declare(startFlags)
	for _, o := range appfile.Options() {
		b.WriteString(keyRow(o, startFlags))
		if o.Text == "" && o.Usage == "" {
			t.Errorf("the table of options does not say what %s means", o.Keys)
		}
	}
	checkSection(t, "keys", b.String())
}

// cell formats a flag's usage text as a Markdown table cell.
func cell(usage, value string) string {
	return strings.ReplaceAll(strings.TrimSpace(strings.TrimPrefix(usage, value)), "|", `\|`)
}

// checkSection compares the named generated section of docs/reference.md with text.
func checkSection(t *testing.T, name, text string) {
	t.Helper()
	page := filepath.Join("..", "..", "..", "docs", "reference.md")
	old, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	begin, end := "<!-- "+name+": made by go test ./cmd/meshnode/cli -run TestReference -update -->\n", "<!-- end of "+name+" -->"
	before, rest, ok := strings.Cut(string(old), begin)
	current, after, ended := strings.Cut(rest, end)
	switch {
	case !ok || !ended:
		t.Errorf("%s has no marks for %s", page, name)
	case current == text:
	case *update:
		if err := os.WriteFile(page, []byte(before+begin+text+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s: the table of %s is not that of the program any more; run this test with -update", page, name)
	}
}

// keyRow formats the table row for an app file key and the equivalent flag of start.
func keyRow(o appfile.Option, startFlags *flag.FlagSet) string {
	keys, text, flagName := strings.Fields(o.Keys), o.Text, ""
	if names := strings.Fields(o.Flags); len(names) > 0 {
		value, usage := flag.UnquoteUsage(startFlags.Lookup(names[0]))
		text, flagName = cmp.Or(text, cell(usage, value)), "`-"+names[0]+"`"
	}
	aliases := ""
	if len(keys) > 1 {
		aliases = "`" + strings.Join(keys[1:], "`, `") + "`"
	}
	key := "" // a flag may have none
	if len(keys) > 0 {
		key = "`" + keys[0] + "`"
	}
	return fmt.Sprintf("| %s | %s | %s | %s |\n", key, aliases, flagName, text)
}
