package shellline

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// Command is one simple command of a shell line.
type Command struct {
	Words        []string // without quotes and redirections; variables are not expanded
	Raw          []string // the same words as written
	Redirections []string
	Operator     string // what joins it to the previous command, like "&&"; empty for the first
}

// String returns the command as written.
func (c Command) String() string { return strings.Join(slices.Concat(c.Raw, c.Redirections), " ") }

// Skip returns the command without its first n words.
func (c Command) Skip(n int) Command {
	return Command{Words: c.Words[n:], Raw: c.Raw[n:], Operator: c.Operator}
}

const wordPattern = `(?:"(?:\\.|[^"\\])*"|'[^']*'|\$\([^)]*\)|\\.|[^\s;&|()<>"'\\])+`

var (
	tokenRE    = regexp.MustCompile(`(?s)#[^\n]*|\\\n|[\d&]?[<>]+&? *` + wordPattern + `|&&|\|\||[;&|\n]|` + wordPattern)
	redirectRE = regexp.MustCompile(`^[\d&]?[<>]`)
	quotedRE   = regexp.MustCompile(`(?s)"(?:\\.|[^"\\])*"|'[^']*'|\\.`)
	variableRE = regexp.MustCompile(`^[A-Za-z_]\w*=`)
)

// Split returns the commands of a line. It ignores parentheses, and knows no loops or conditions.
func Split(line string) (commands []Command) {
	var next Command
	for _, token := range append(tokenRE.FindAllString(line, -1), ";") {
		switch {
		case token[0] == '#' || token == "\\\n":
		case redirectRE.MatchString(token):
			next.Redirections = append(next.Redirections, token)
		case strings.Trim(token, ";&|\n") == "":
			if len(next.Words) > 0 {
				commands = append(commands, next)
			}
			next = Command{Operator: token}
		default:
			next.Raw = append(next.Raw, token)
			next.Words = append(next.Words, quotedRE.ReplaceAllStringFunc(token, unquote))
		}
	}
	return commands
}

func unquote(text string) string {
	switch text[0] {
	case '\\':
		return text[1:]
	case '"':
		return strings.NewReplacer(`\"`, `"`, `\\`, `\`, `\$`, `$`).Replace(text[1 : len(text)-1])
	}
	return text[1 : len(text)-1]
}

// CutVariables separates the NAME=value words that a command sets, also by env, cross-env or export, from its program and arguments.
func (c Command) CutVariables() (variables []string, rest Command) {
	for i, word := range c.Words {
		isForNext := word == "npx" && i+1 < len(c.Words) && c.Words[i+1] == "cross-env"
		switch {
		case variableRE.MatchString(word):
			variables = append(variables, word)
		case !isForNext && !slices.Contains([]string{"env", "cross-env", "export", "exec"}, path.Base(word)):
			return variables, c.Skip(i)
		}
	}
	return variables, Command{}
}

// findScript returns the script of package.json that a command runs, or "", and the arguments for it.
func (c Command) findScript(scripts map[string]string) (name string, args []string) {
	if len(c.Words) < 2 {
		return "", nil
	}
	switch path.Base(c.Words[0]) {
	case "node":
		at := slices.IndexFunc(c.Words, func(word string) bool { return word == "--run" || strings.HasPrefix(word, "--run=") })
		if at < 0 {
			return "", nil
		}
		c = c.Skip(at)
		if script, isJoined := strings.CutPrefix(c.Words[0], "--run="); isJoined {
			return script, dropSeparator(c.Raw[1:])
		}
	case "npm", "pnpm", "yarn", "bun":
	default:
		return "", nil
	}
	for i := 1; i < len(c.Words); i++ {
		word := c.Words[i]
		if word != "run" && word != "run-script" && !strings.HasPrefix(word, "-") {
			if scripts[word] == "" {
				return "", nil
			}
			return word, dropSeparator(c.Raw[i+1:])
		}
	}
	return "", nil
}

func dropSeparator(args []string) []string { return args[slices.Index(args, "--")+1:] }

// Expand is Split, with each command that runs a script of package.json replaced by that script's commands, after those of its "pre"
// script. The script "build" stays one command, because a deploy runs it by itself.
func Expand(line string, scripts map[string]string) []Command {
	return expand(line, scripts, make(map[string]bool))
}

func expand(line string, scripts map[string]string, seen map[string]bool) (commands []Command) {
	for _, command := range Split(line) {
		variables, rest := command.CutVariables()
		name, args := rest.findScript(scripts)
		if scripts[name] == "" || name == "build" || seen[name] {
			commands = append(commands, command)
			continue
		}
		seen[name] = true
		var inner []Command
		if len(variables) > 0 {
			setters := len(command.Words) - len(rest.Words)
			inner = append(inner, Command{Words: command.Words[:setters], Raw: command.Raw[:setters]})
		}
		if path.Base(rest.Words[0]) != "node" { // node --run has no "pre" scripts
			inner = append(inner, expand(scripts["pre"+name], scripts, seen)...)
		}
		inner = append(inner, expand(scripts[name]+" "+strings.Join(args, " "), scripts, seen)...)
		if len(inner) > 0 {
			inner[0].Operator = command.Operator
		}
		commands = append(commands, inner...)
	}
	return commands
}
