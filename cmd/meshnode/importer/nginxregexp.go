package importer

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// Markers in the strings that expandRegexp returns.
const (
	markStart = "\x01" // ^
	markEnd   = "\x02" // $
	markAny   = "\x03" // any text
)

const maxExpansions = 64 // per regular expression

// expandRegexp lists the strings that re matches. exact is false if part of re had to be approximated, usually by markAny.
func expandRegexp(re *syntax.Regexp) (out []string, exact bool) {
	switch re.Op {
	case syntax.OpLiteral:
		return []string{string(re.Rune)}, true
	case syntax.OpEmptyMatch, syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		return []string{""}, re.Op == syntax.OpEmptyMatch
	case syntax.OpBeginLine, syntax.OpBeginText:
		return []string{markStart}, true
	case syntax.OpEndLine, syntax.OpEndText:
		return []string{markEnd}, true
	case syntax.OpCapture:
		return expandRegexp(re.Sub[0])
	case syntax.OpQuest:
		out, exact = expandRegexp(re.Sub[0])
		return append(out, ""), exact
	case syntax.OpAlternate:
		exact = true
		for _, sub := range re.Sub {
			alts, subExact := expandRegexp(sub)
			out, exact = append(out, alts...), exact && subExact
		}
		return out, exact
	case syntax.OpConcat:
		out, exact = []string{""}, true
		for _, sub := range re.Sub {
			suffixes, subExact := expandRegexp(sub)
			exact = exact && subExact
			if len(out)*len(suffixes) > maxExpansions {
				suffixes, exact = []string{markAny}, false
			}
			var product []string
			for _, a := range out {
				for _, b := range suffixes {
					product = append(product, a+b)
				}
			}
			out = product
		}
		return out, exact
	case syntax.OpCharClass:
		if len(re.Rune) <= 8 { // the parser turns x|y into a small class
			for i := 0; i < len(re.Rune); i += 2 {
				for r := re.Rune[i]; r <= re.Rune[i+1]; r++ {
					if out = append(out, string(r)); len(out) > 8 {
						return []string{markAny}, false
					}
				}
			}
			return out, true
		}
	case syntax.OpStar, syntax.OpPlus:
		dot := re.Sub[0].Op == syntax.OpAnyChar || re.Sub[0].Op == syntax.OpAnyCharNotNL
		return []string{markAny}, dot
	}
	return []string{markAny}, false
}

// lookaheadRE matches lookaheads, which Go lacks. The usual one excludes .well-known, as meshnode's dotfile patterns do anyway.
var lookaheadRE = regexp.MustCompile(`\(\?[!=][^()]*(\([^()]*\))?[^()]*\)`)

// translateRegexp converts pattern into paths (see coversPath) and file name globs. exact is false if they match additional requests.
func translateRegexp(pattern string) (paths, names []string, exact bool) {
	exact = true
	stripped := lookaheadRE.ReplaceAllStringFunc(pattern, func(found string) string {
		exact = exact && strings.Contains(found, "well-known")
		return ""
	})
	re, err := syntax.Parse(stripped, syntax.Perl)
	if err != nil {
		return nil, nil, false
	}
	texts, expandedExactly := expandRegexp(re)
	exact = exact && expandedExactly
	for _, text := range texts {
		path, name, textExact := translateExpansion(text)
		exact = exact && textExact
		if path != "" && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return dropRedundantPaths(paths), names, exact && len(texts) > 0
}

// dropRedundantPaths removes an exact pattern like =/api if paths also contains /api.
func dropRedundantPaths(paths []string) []string {
	return slices.DeleteFunc(paths, func(p string) bool {
		path, ok := strings.CutPrefix(p, "=")
		return ok && slices.Contains(paths, path)
	})
}

// translateExpansion converts one result of expandRegexp into a path or a file name glob. exact is false if that matches more than text.
func translateExpansion(text string) (path, name string, exact bool) {
	anchoredStart := strings.HasPrefix(text, markStart)
	text = strings.TrimPrefix(text, markStart)
	anchoredEnd := strings.HasSuffix(text, markEnd)
	text = strings.TrimSuffix(text, markEnd)
	if trimmed := strings.TrimRight(text, markAny); trimmed != text {
		text, anchoredEnd = trimmed, false
	}
	if text == "" { // anything
		return "/", "", true
	}
	if strings.ContainsAny(text, markStart+markEnd) ||
		(anchoredStart && !strings.HasPrefix(text, "/") && !strings.HasPrefix(text, markAny)) {
		return "", "", true // matches no path
	}
	if anchoredStart && strings.HasPrefix(text, "/") {
		prefix, _, hasWildcard := strings.Cut(text, markAny)
		switch {
		case hasWildcard && !strings.HasSuffix(prefix, "/"):
			return prefix + "*", "", false
		case hasWildcard:
			return "/" + strings.Trim(prefix, "/"), "", false
		case anchoredEnd:
			return "=" + text, "", true
		case len(text) > 1 && strings.HasSuffix(text, "/"):
			return text[:len(text)-1], "", true
		case text == "/":
			return text, "", true
		}
		return text + "*", "", true
	}
	text = strings.TrimLeft(text, markAny)
	isDir := strings.HasSuffix(text, "/")
	text = strings.TrimSuffix(text, "/")
	slash := strings.LastIndexByte(text, '/')
	name = text[slash+1:]
	exact = slash <= 0 && !strings.Contains(name, markAny)
	name = strings.ReplaceAll(name, markAny, "*")
	if slash < 0 {
		name = "*" + name
	}
	if !isDir && !anchoredEnd {
		name += "*"
	}
	if strings.ContainsAny(name, " ") || strings.Trim(name, "*") == "" {
		return "/", "", false
	}
	if !strings.ContainsAny(name, ".*") { // would be mistaken for a path without its leading slash
		return "", name + "*", false
	}
	return "", name, exact
}
