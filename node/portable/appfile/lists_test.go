package appfile

import (
	"flag"
	"strings"
	"testing"

	"meshnode/store/spec"
)

// resolveOverSite applies flags to a running site. In line, two quotes stand for an empty value.
func resolveOverSite(t *testing.T, line string) (spec.App, error) {
	t.Helper()
	set := flag.NewFlagSet("", flag.ContinueOnError)
	flags := NewFlags(set)
	words := strings.Fields(line)
	for i, word := range words {
		words[i] = strings.Trim(word, "'")
	}
	err := set.Parse(words)
	if err != nil {
		t.Fatal(err)
	}
	old := spec.App{Name: "shop", Command: []string{"node", "server.js"}, Dir: t.TempDir()}
	old.Release = 1
	old.Web = spec.Web{Hosts: []string{"a.test", "b.test"}, Paths: []string{"/api"}}
	resolved, err := Resolve(old, Given{Flags: flags, Script: &Script{Dir: old.Dir}})
	return resolved.App, err
}

func TestHostFlagKeepsTheOtherHosts(t *testing.T) {
	for line, want := range map[string]string{
		"-host c.test":               "a.test b.test c.test",
		"-host B.test":               "a.test b.test",
		"-host a.test- -host c.test": "b.test c.test",
		"-host '' -host c.test":      "c.test",
		"-host ''":                   "",
	} {
		app, err := resolveOverSite(t, line)
		if err != nil || strings.Join(app.Web.Hosts, " ") != want {
			t.Errorf("%s: got %q, %v", line, app.Web.Hosts, err)
		}
	}
}

func TestListsLoseOnlyWhatIsNamed(t *testing.T) {
	for line, want := range map[string]string{
		"-host c.test-":               "has no host c.test",
		"-host a.test- -host b.test-": "last host",
		"-path /admin":                "would lose /api",
		"-path /admin -path /api":     "",
		"-path '' -path /admin":       "",
	} {
		_, err := resolveOverSite(t, line)
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}
}
