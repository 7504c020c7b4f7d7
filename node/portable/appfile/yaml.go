package appfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// parseYAML reads one YAML document. Anchors, aliases and merge keys are resolved, within the bounds on what is read.
func parseYAML(source []byte) (value, error) {
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(source))
	if err := checkEncoding([]byte(text)); err != nil {
		return value{}, err
	}
	w := yamlWalker{lines: strings.Split(text, "\n")}
	if !slices.ContainsFunc(w.lines, hasContent) {
		return value{}, errOnlyComments
	}
	var doc yaml.Node
	if err := yaml.Load([]byte(text), &doc); err != nil {
		return value{}, explainYAML(text, err)
	}
	v, err := w.value(&doc, 0)
	if err != nil {
		return value{}, &syntaxError{w.line, err}
	}
	return v, nil
}

type yamlWalker struct {
	nodes int
	line  int
	lines []string // of the file
}

// check looks for a mistake in a key or a value. A text may span lines, so an invisible character is looked for from its first line on.
func (w *yamlWalker) check(n *yaml.Node, isKey bool) error {
	err := checkUnquoted(n, isKey)
	if err != nil && strings.ContainsFunc(n.Value, isInvisible) && w.line >= 1 && w.line <= len(w.lines) {
		w.line += max(0, slices.IndexFunc(w.lines[w.line-1:], func(line string) bool { return strings.ContainsFunc(line, isInvisible) }))
	}
	return err
}

func (w *yamlWalker) value(n *yaml.Node, depth int) (value, error) {
	if w.nodes++; w.nodes > maxNodes { // also what an alias stands for counts, each time
		return value{}, errMany
	}
	if depth > maxDepth {
		return value{}, errDeep
	}
	if n.Line > 0 {
		w.line = n.Line
	}
	v := value{line: n.Line}
	if err := w.check(n, false); err != nil {
		return v, err
	}
	switch n.Kind {
	case yaml.DocumentNode:
		if len(n.Content) != 1 {
			return v, errors.New("it must hold one document")
		}
		return w.value(n.Content[0], depth)
	case yaml.AliasNode:
		return w.value(n.Alias, depth+1)
	case yaml.ScalarNode:
		return scalar(n), nil
	case yaml.SequenceNode:
		v.kind = list
		for _, c := range n.Content {
			e, err := w.value(c, depth+1)
			if err != nil {
				return v, err
			}
			v.list = append(v.list, e)
		}
		return v, nil
	case yaml.MappingNode:
		v.kind = object
		return v, w.mapping(&v, n, depth)
	}
	return v, nil // nothing at all
}

func (w *yamlWalker) mapping(v *value, n *yaml.Node, depth int) error {
	seen := map[string]int{}
	var merged []value
	for i := 0; i+1 < len(n.Content); i += 2 {
		k := n.Content[i]
		if k.Kind == yaml.AliasNode {
			k = k.Alias
		}
		w.line = n.Content[i].Line
		if k.Kind != yaml.ScalarNode {
			return errors.New("a key must be a plain word; fill in a placeholder like {{ name }}, or put the value in quotes")
		}
		if err := w.check(k, true); err != nil {
			return err
		}
		e := entry{key: k.Value, line: n.Content[i].Line}
		var err error
		if e.value, err = w.value(n.Content[i+1], depth+1); err != nil {
			return err
		}
		w.line = e.line
		if k.Tag == "!!merge" || k.Value == "<<" && k.Style == 0 {
			merged = append(merged, e.value)
			continue
		}
		if err := v.add(e, seen); err != nil {
			return err
		}
	}
	for _, m := range merged {
		if err := w.merge(v, m, seen); err != nil {
			return err
		}
	}
	return nil
}

// merge adds the keys of m, an object or a list of such, that v does not have itself.
func (w *yamlWalker) merge(v *value, m value, seen map[string]int) error {
	switch m.kind {
	case object:
		for _, e := range m.keys {
			if _, own := seen[e.key]; !own {
				seen[e.key] = e.line
				v.keys = append(v.keys, e)
			}
		}
		return nil
	case list:
		for _, e := range m.list {
			if e.kind != object {
				return errors.New("<< takes objects")
			}
			if err := w.merge(v, e, seen); err != nil {
				return err
			}
		}
		return nil
	}
	return fmt.Errorf("<< takes an object, not %s", m.kind)
}

func scalar(n *yaml.Node) value {
	v := value{kind: text, line: n.Line, word: n.Value}
	switch n.ShortTag() {
	case "!!null":
		v.kind, v.word = null, ""
	case "!!bool":
		v.kind, v.word = boolean, strings.ToLower(n.Value)
	case "!!int", "!!float":
		v.kind = number
	}
	return v
}
