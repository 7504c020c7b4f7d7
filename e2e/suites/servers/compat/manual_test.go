package compat

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// readFormerPage returns a page of the last release's manual.
func readFormerPage(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.Command("git", "show", fixture.LastRelease()+":docs/"+name).Output()
	if err != nil {
		t.Skipf("the history lacks the manual of the last release: %v", err)
	}
	return string(out)
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	raw, err := os.ReadFile(lab.Path(t, "docs/"+name))
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

var (
	quotedWord = regexp.MustCompile("`([^`]+)`")
	typeLink   = regexp.MustCompile(`\[([^]]+)\]\(#[^)]+\)`)
	metricName = regexp.MustCompile("`(meshnode_[a-z0-9_]+\\*?)`")
)

// listQuoted returns the words in backquotes.
func listQuoted(text string) (words []string) {
	for _, match := range quotedWord.FindAllStringSubmatch(text, -1) {
		words = append(words, match[1])
	}
	return words
}

// readRows returns the cells of the table rows that begin with a quoted word.
func readRows(text string) (rows [][]string) {
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "| `") {
			rows = append(rows, strings.Split(strings.TrimPrefix(line, "| "), " | "))
		}
	}
	return rows
}

// cutTable returns the generated table with the given name.
func cutTable(page, name string) string {
	_, rest, _ := strings.Cut(page, "<!-- "+name+":")
	table, _, _ := strings.Cut(rest, "<!-- end of "+name)
	return table
}

// listFields returns the type of every field by its place in a command's output. So the types of json.md may get other names.
func listFields(page string) map[string]string {
	sections := strings.Split(cutTable(page, "fields"), "\n### ")
	tables := map[string][][]string{}
	for _, section := range sections[1:] {
		title, _, _ := strings.Cut(section, "\n")
		tables[title] = readRows(section)
	}
	fields := map[string]string{}
	var add func(place, kind string, outer []string)
	add = func(place, kind string, outer []string) {
		fields[place] = typeLink.ReplaceAllString(kind, "object")
		link := typeLink.FindStringSubmatch(kind)
		if link == nil || slices.Contains(outer, link[1]) {
			return
		}
		for _, row := range tables[link[1]] {
			add(place+"."+strings.Trim(row[0], "`"), row[1], append(outer, link[1]))
		}
	}
	for _, row := range readRows(sections[0]) {
		for _, command := range listQuoted(row[0]) {
			add(command+" ", strings.TrimSuffix(row[1], " |\n"), nil)
		}
	}
	return fields
}

// listMetrics returns the type of every metric in the tables of metrics.md.
func listMetrics(page string) map[string]string {
	kinds := map[string]string{}
	for _, row := range readRows(page) {
		for _, match := range metricName.FindAllStringSubmatch(row[0], -1) {
			kinds[match[1]] = row[1]
		}
	}
	return kinds
}

// listNodeFlags returns the variable and the key of each flag of the node.
func listNodeFlags(page string) map[string]string {
	names := map[string]string{}
	for _, row := range readRows(cutTable(page, "flags")) {
		flag := strings.Fields(strings.Trim(row[0], "`"))[0]
		names[flag] = row[1] + " " + row[2]
	}
	return names
}

// isDocumented reports whether the page names a metric, or a family like meshnode_raft_* that has it. An alias is no
// member of a family.
func isDocumented(page, metric, help string) bool {
	isAlias := strings.Contains(help, "Deprecated")
	return slices.ContainsFunc(metricName.FindAllStringSubmatch(page, -1), func(match []string) bool {
		prefix, isFamily := strings.CutSuffix(match[1], "*")
		return metric == match[1] ||
			(isFamily && !isAlias && strings.HasPrefix(metric, prefix))
	})
}

// Many fields and metrics appear only after a rare event, so no script sees them all. The tables of the manual have them all, and the
// tests named TestReference hold those against the source.
func TestTablesOfTheFormerManualStillHold(t *testing.T) {
	lab.Beside(t)
	for page, list := range map[string]func(string) map[string]string{
		"json.md":      listFields,
		"metrics.md":   listMetrics,
		"reference.md": listNodeFlags,
	} {
		old := list(readFormerPage(t, page))
		now := list(readPage(t, page))
		t.Logf("%s: %d entries", page, len(old))
		if len(old) == 0 {
			t.Errorf("%s has no table", page)
		}
		for _, name := range slices.Sorted(maps.Keys(old)) {
			isAlwaysThere := now[name]+", or missing" == old[name]
			if now[name] != old[name] && !isAlwaysThere {
				t.Errorf("%s: %s was %q and is %q", page, name, old[name], now[name])
			}
		}
	}
}

// TestFormerScripts checks what the keys of every.yaml mean. Here each documented key has to be in that file, and each of its other
// spellings has to mean the same.
func TestEveryFormerKeyInEverySpelling(t *testing.T) {
	lab.Beside(t)
	dir := t.TempDir()
	prepareScripts(t, dir)
	file := string(readTestdata(t, "every.yaml"))
	want := validate(t, dir, file)
	rows := readRows(cutTable(readFormerPage(t, "reference.md"), "keys"))
	tried := 0
	for _, row := range rows {
		key := strings.Trim(row[0], "`")
		before := `(?m)((?:^    |^  - |^  - \{ |^  - \{ [^{\n]*, ))` // a key of an app, in a block or between braces
		group, name, isNested := strings.Cut(key, ".")
		if isNested {
			before = `(\b` + group + `: \{ (?:[^}]*, )?)`
		} else {
			name = key
		}
		spellings := slices.Compact(append(listQuoted(row[1]), name, toCamelCase(name)))
		use := regexp.MustCompile(before + "(?:" + strings.Join(spellings, "|") + "):")
		if !use.MatchString(file) {
			t.Errorf("every.yaml lacks %s", key)
		}
		for _, spelling := range spellings {
			if validate(t, dir, use.ReplaceAllString(file, "${1}"+spelling+":")) != want {
				t.Errorf("%s means something else when it is spelled %s", key, spelling)
			}
			tried++
		}
	}
	t.Logf("%d keys in %d spellings", len(rows), tried)
	if tried == 0 {
		t.Error("the manual has no table of keys")
	}
}

func toCamelCase(key string) string {
	return regexp.MustCompile(`_.`).ReplaceAllStringFunc(key, func(s string) string { return strings.ToUpper(s[1:]) })
}

// validate returns what this version makes of an app file.
func validate(t *testing.T, dir, text string) string {
	t.Helper()
	var warnings strings.Builder
	command := exec.Command(lab.Binary(t), "validate", "-json", fixture.WriteFile(t, filepath.Join(dir, "spelled.yaml"), text))
	command.Stderr = &warnings
	out, err := command.Output()
	if err != nil {
		t.Errorf("validate: %v\n%s", err, &warnings)
	}
	return string(out)
}
