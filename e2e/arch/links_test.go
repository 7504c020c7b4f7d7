package arch

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var pageRules = []rule{{"links", checkLinks}, {"first screen", checkFirstScreen}, {"manual words", checkManualWords}}

// readmeLines is how long README.md may be: what a new user needs, and the way to the rest.
const readmeLines = 119

func checkFirstScreen(tree *sourceTree) []string {
	if k := strings.Count(tree.files["README.md"], "\n"); k > readmeLines {
		return []string{fmt.Sprintf("README.md: %d lines, at most %d: the rest has a page in docs", k, readmeLines)}
	}
	return nil
}

var (
	linked   = regexp.MustCompile(`\]\(([^()\s]+)\)`)
	codeSpan = regexp.MustCompile("`[^`]*`")
	linkText = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)`)
)

// checkLinks follows every relative link of the pages, to its file and to its heading.
func checkLinks(tree *sourceTree) []string {
	var out []string
	for name, text := range tree.files {
		if path.Ext(name) != ".md" {
			continue
		}
		for i, line := range prose(text) {
			for _, m := range linked.FindAllStringSubmatch(codeSpan.ReplaceAllString(line, "`x`"), -1) {
				if strings.Contains(m[1], "://") || strings.HasPrefix(m[1], "mailto:") {
					continue
				}
				file, anchor, _ := strings.Cut(m[1], "#")
				target := name
				if file != "" {
					target = path.Join(path.Dir(name), file)
				}
				page, known := tree.files[target]
				switch {
				case !known && !there(target):
					out = append(out, fmt.Sprintf("%s:%d: the link %s leads to no file", name, i+1, m[1]))
				case anchor != "" && !slices.Contains(anchors(page), anchor):
					out = append(out, fmt.Sprintf("%s:%d: the link %s leads to no heading", name, i+1, m[1]))
				}
			}
		}
	}
	slices.Sort(out)
	return out
}

// there reports whether the source tree has a file or folder that rules do not read.
func there(name string) bool {
	_, err := os.Stat(filepath.Join(root, filepath.FromSlash(name)))
	return err == nil && !strings.HasPrefix(name, "../")
}

// prose are the lines of a page, those within fences empty.
func prose(text string) []string {
	lines := strings.Split(text, "\n")
	inside := false
	for i, line := range lines {
		fence := strings.HasPrefix(strings.TrimSpace(line), "```")
		if fence {
			inside = !inside
		}
		if fence || inside {
			lines[i] = ""
		}
	}
	return lines
}

// anchors are the names that GitHub gives the headings of a page.
func anchors(text string) []string {
	var out []string
	seen := make(map[string]int)
	for _, line := range prose(text) {
		title, ok := strings.CutPrefix(strings.TrimLeft(line, "#"), " ")
		if !ok || !strings.HasPrefix(line, "#") {
			continue
		}
		name := anchor(title)
		if k := seen[name]; k > 0 {
			out = append(out, fmt.Sprintf("%s-%d", name, k))
		} else {
			out = append(out, name)
		}
		seen[name]++
	}
	return out
}

func anchor(title string) string {
	title = strings.ToLower(strings.TrimSpace(linkText.ReplaceAllString(title, "$1")))
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-' ||
			r == '_' ||
			unicode.IsLetter(r) ||
			unicode.IsDigit(r):
			return r
		}
		return -1
	}, title)
}

// unusualWords have a usual word in docs/concepts.md, or among web developers.
var unusualWords = regexp.MustCompile(`(?i)\b(verbs?|processors?|release of meshnode|head of (a|the) request|(request|response) fields?|` +
	`answers? [1-5]\d\d)\b([^.]|$|\.\s)`)

func checkManualWords(tree *sourceTree) []string {
	var out []string
	for name, text := range tree.files {
		if name != "README.md" && !strings.HasPrefix(name, "docs/") {
			continue
		}
		for _, m := range unusualWords.FindAllStringSubmatch(text, -1) {
			out = append(out, fmt.Sprintf("%s: %q is not the usual word", name, m[1]))
		}
	}
	slices.Sort(out)
	return out
}
