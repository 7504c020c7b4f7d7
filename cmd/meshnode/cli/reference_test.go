package cli

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/node/appfile"
	"meshnode/node/config"
)

// TestReference holds the tables of docs/reference.md against the flags and the keys of app files; -update writes them anew.
func TestReference(t *testing.T) {
	nodes := flag.NewFlagSet("", flag.ContinueOnError)
	config.NewFlags(nodes)
	var b strings.Builder
	b.WriteString("| flag | variable | key of the settings file | |\n| --- | --- | --- | --- |\n")
	nodes.VisitAll(func(f *flag.Flag) {
		key := strings.ReplaceAll(f.Name, "-", "_")
		value, usage := flag.UnquoteUsage(f)
		if g, ok := f.Value.(interface{ IsBoolFlag() bool }); ok && g.IsBoolFlag() {
			value = ""
		}
		fmt.Fprintf(&b, "| `%s` | `%s%s` | `%s` | %s |\n", cell("-"+f.Name+" "+value, ""), config.EnvPrefix, strings.ToUpper(key), key, cell(usage, value))
	})
	held(t, "flags", b.String())

	b.Reset()
	b.WriteString("| key | also | `start` | |\n| --- | --- | --- | --- |\n")
	starts := flag.NewFlagSet("", flag.ContinueOnError)
	startVerb().declare(starts)
	for _, o := range appfile.Options() {
		b.WriteString(keyRow(o, starts))
		if o.Text == "" && o.Usage == "" {
			t.Errorf("the table of options does not say what %s means", o.Keys)
		}
	}
	held(t, "keys", b.String())
}

// cell is the usage of a flag in a table.
func cell(usage, value string) string {
	return strings.ReplaceAll(strings.TrimSpace(strings.TrimPrefix(usage, value)), "|", `\|`)
}

// held compares what stands between the marks of docs/reference.md with text.
func held(t *testing.T, name, text string) {
	t.Helper()
	page := filepath.Join("..", "..", "..", "docs", "reference.md")
	old, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	begin, end := "<!-- "+name+": made by go test ./cmd/meshnode/cli -run TestReference -update -->\n", "<!-- end of "+name+" -->"
	before, rest, ok := strings.Cut(string(old), begin)
	now, after, ended := strings.Cut(rest, end)
	switch {
	case !ok || !ended:
		t.Errorf("%s has no marks for %s", page, name)
	case now == text:
	case *update:
		if err := os.WriteFile(page, []byte(before+begin+text+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s: the table of %s is not that of the program any more; run this test with -update", page, name)
	}
}

// keyRow is what the manual says of a key of app files, beside the flag of start that says the same.
func keyRow(o appfile.Option, starts *flag.FlagSet) string {
	keys, text, on := strings.Fields(o.Keys), o.Text, ""
	if names := strings.Fields(o.Flags); len(names) > 0 {
		value, usage := flag.UnquoteUsage(starts.Lookup(names[0]))
		text, on = cmp.Or(text, cell(usage, value)), "`-"+names[0]+"`"
	}
	also := ""
	if len(keys) > 1 {
		also = "`" + strings.Join(keys[1:], "`, `") + "`"
	}
	return fmt.Sprintf("| `%s` | %s | %s | %s |\n", keys[0], also, on, text)
}
