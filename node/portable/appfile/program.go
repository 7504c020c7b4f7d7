package appfile

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/portable/config"
	"meshnode/node/portable/text/shellline"
	"meshnode/store/spec"
)

// Interpreters returns the program that runs a script, by the script's ending.
func Interpreters() map[string]string {
	return map[string]string{
		".js": "node", ".cjs": "node", ".mjs": "node", ".ts": "node",
		".py": "python3", ".sh": "bash", ".rb": "ruby", ".php": "php", ".pl": "perl",
	}
}

// programs turns the name of a script or program into a command.
type programs struct {
	Dir             string   // Dir is the working directory, absolute.
	Other           string   // Other is a folder to look in as well; empty = none.
	Interpreter     string   // Interpreter runs the script; empty = by the script's ending, "none" = the script is a program.
	InterpreterArgs []string // InterpreterArgs stand between the interpreter and the script.
	Environ         []string // Environ holds the PATH that programs are looked up in.
	Key             string   // Key is what the operator sets Interpreter with, for messages.
	AnyScript       bool     // AnyScript has node run what says nothing of itself, folders too, and bun TypeScript where there is bun: as PM2 has it.
	Elsewhere       bool     // Elsewhere says that the servers are other machines than this one.
	HasArgs         bool     // HasArgs says that arguments follow the command.
	Unbuilt         bool     // Unbuilt says that a file which is missing here may come of a build there.
}

// program is what was found: the start of a command, and the name an app of it has by default.
type program struct {
	Command []string
	Name    string
	Script  string // Script is the word of Command that stands for what was looked for; empty = all of it does.
}

// none says that a script is a program itself.
const none = "none"

// Find looks for a file first, then for a program in PATH where what is no path, and then takes what for a line of a shell where it
// holds spaces.
func (p programs) Find(what string) (program, error) {
	for _, dir := range []string{p.Dir, p.Other} {
		path := what
		if !filepath.IsAbs(what) {
			path = filepath.Join(dir, what)
		}
		if info, err := os.Stat(path); dir != "" && err == nil {
			if info.IsDir() && !p.AnyScript {
				return program{}, fmt.Errorf("%s is a folder; name the script in it", path)
			}
			return p.script(path, info)
		}
	}
	if p.Elsewhere && p.theirs(what) {
		return p.unseen(what)
	}
	if _, err := p.lookPath(what); err != nil && p.comesWithRelease(what) {
		return program{Command: append([]string{what}, p.InterpreterArgs...), Name: what, Script: what}, nil
	}
	if !strings.Contains(what, "/") {
		if path, err := p.lookPath(what); err == nil {
			command, err := p.installed(path)
			if err == nil && p.Elsewhere && command[0] == path {
				command[0], path = what, what // it may lie elsewhere there
			}
			return program{Command: command, Name: what, Script: path}, err
		}
	}
	if line := strings.TrimSpace(what); strings.ContainsAny(line, " \t\n;&|") {
		return p.shell(line), nil
	}
	return program{}, p.missing(what)
}

// comesWithRelease reports whether a program need not be installed here, because the servers or a release have it.
func (p programs) comesWithRelease(name string) bool {
	return p.Elsewhere && !strings.Contains(name, "/") && (name == "node" || isLauncher(name) || name == "bun" || name == "deno")
}

// installed is the command for a program of PATH. Many are scripts, such as npm, and the interpreter that is named runs them with its own
// arguments. Node itself takes those arguments, with its script among them.
func (p programs) installed(path string) ([]string, error) {
	by := p.said(path)
	if by == "" && len(p.InterpreterArgs) > 0 && shebang(path) == "node" {
		by = "node"
	}
	if by == "" || by == none || isNode(path) {
		return append([]string{path}, p.InterpreterArgs...), nil
	}
	by, err := p.resolve(by)
	return append(append([]string{by}, p.InterpreterArgs...), path), err
}

// said is the interpreter that the operator names for the file at path. A shell cannot run a script of Node.js's, such as yarn, and counts for none: PM2's
// cluster mode passes over it, and many files have it.
func (p programs) said(path string) string {
	shell := slices.Contains([]string{"bash", "sh"}, filepath.Base(p.Interpreter))
	if shell && (shebang(path) == "node" || Interpreters()[filepath.Ext(path)] == "node") {
		return ""
	}
	return p.Interpreter
}

// shell is the command for a line of a shell. One that is no more than words needs no shell, and the program is seen for what it is.
func (p programs) shell(line string) program {
	if !strings.ContainsAny(line, "|&;<>()$`*?[]#~=%{}!\n\\") {
		if words, err := split(line); err == nil {
			name := filepath.Base(words[0])
			if _, err := p.lookPath(words[0]); err == nil || p.comesWithRelease(words[0]) {
				return program{Command: words, Name: name}
			}
		}
	}
	first, _, _ := strings.Cut(line, " ")
	sh := "sh"
	if _, err := p.lookPath("bash"); err == nil { // which PM2 takes
		sh = "bash"
	}
	return program{Command: []string{sh, "-c", shellline.PassArguments(line, p.HasArgs), sh}, Name: filepath.Base(first)}
}

// script decides what runs the file at path.
func (p programs) script(path string, info os.FileInfo) (program, error) {
	ext := filepath.Ext(path)
	name := strings.TrimSuffix(filepath.Base(path), ext)
	executable := info.Mode().IsRegular() && info.Mode()&0o111 != 0
	by := p.by(path, ext, executable)
	switch {
	case by != "" && by != none:
		by, err := p.resolve(by)
		if err != nil {
			return program{}, err
		}
		return program{Command: append(append([]string{by}, p.InterpreterArgs...), path), Name: name, Script: path}, nil
	case !info.Mode().IsRegular():
		return program{}, fmt.Errorf("%s is not a file", path)
	case executable:
		return program{Command: []string{path}, Name: name, Script: path}, nil
	}
	return program{}, fmt.Errorf("%s is not executable; set %s, or run: chmod +x %s", path, p.Key, path)
}

// by is what runs the file at path: what the operator says, what the file says of itself, or what its ending stands for. "" is the file itself.
func (p programs) by(path, ext string, executable bool) string {
	if said := p.said(path); said != "" {
		return said
	}
	by, own := Interpreters()[ext], shebang(path)
	switch {
	case ext == ".sh" && own != "" && own != "sh":
		return own
	case ext == ".sh":
		return p.firstOf("bash", "sh")
	case p.AnyScript && (ext == ".ts" || ext == ".tsx"):
		return p.firstOf("bun", "node")
	case own != "" && by == "" && (own == "node" || !executable):
		return own
	case by == "" && own == "" && p.AnyScript && isText(path):
		return "node"
	}
	return by
}

// firstOf is the first program that is installed here, else the last.
func (p programs) firstOf(names ...string) string {
	for _, name := range names {
		if _, err := p.lookPath(name); err == nil {
			return name
		}
	}
	return names[len(names)-1]
}

// isText reports whether a file is no program of the machine's. A folder is none.
func isText(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	head, err := io.ReadAll(io.LimitReader(f, 512))
	return err != nil || !bytes.ContainsRune(head, 0)
}

// shebang returns the program that the first line of a script names, without its folder; "" where there is no such line.
func shebang(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer f.Close()
	line, _ := bufio.NewReader(io.LimitReader(f, 256)).ReadString('\n')
	rest, ok := strings.CutPrefix(line, "#!")
	if !ok {
		return ""
	}
	for _, word := range strings.Fields(rest) {
		if base := filepath.Base(word); base != "env" && !strings.HasPrefix(word, "-") {
			return base
		}
	}
	return ""
}

// resolve makes sure that an interpreter exists here. One without a path keeps its bare name, as it may live elsewhere on
// the other servers.
func (p programs) resolve(interpreter string) (string, error) {
	if strings.Contains(interpreter, "/") {
		if !filepath.IsAbs(interpreter) {
			interpreter = filepath.Join(p.Dir, interpreter)
		}
		if _, err := os.Stat(interpreter); err != nil && !p.Elsewhere {
			return "", fmt.Errorf("there is no program %s; name another with %s", interpreter, p.Key)
		}
		return interpreter, nil
	}
	if name, version, pinned := strings.Cut(interpreter, "@"); pinned {
		return p.pinned(name, version)
	}
	if _, err := p.lookPath(interpreter); err != nil && !p.Elsewhere {
		return "", fmt.Errorf("%s is not installed here (it is not in PATH); install it, or name another with %s", interpreter, p.Key)
	}
	return interpreter, nil
}

// pinned finds a version of Node.js where nvm keeps them.
func (p programs) pinned(name, version string) (string, error) {
	folder := variable(p.Environ, "NVM_DIR")
	if folder == "" {
		folder = filepath.Join(variable(p.Environ, "HOME"), ".nvm")
	}
	path := filepath.Join(folder, "versions", "node", "v"+version, "bin", "node")
	if _, err := os.Stat(path); err == nil && name == "node" {
		return path, nil
	}
	return "", fmt.Errorf("%s %s is not at %s; install it with nvm, or name the path of the program with %s", name, version, path, p.Key)
}

// ErrNoScript begins the error about a script that does not exist.
var ErrNoScript = errors.New("there is no")

// missing names the path that was looked for and the nearest name beside it.
func (p programs) missing(what string) error {
	path := what
	if !filepath.IsAbs(what) {
		path = filepath.Join(p.Dir, what)
	}
	folder := filepath.Dir(path)
	entries, err := os.ReadDir(folder)
	if err != nil {
		return fmt.Errorf("%w folder %s", ErrNoScript, folder)
	}
	var files []string
	for _, e := range entries {
		if !e.IsDir() {
			files = append(files, e.Name())
		}
	}
	if near := config.Nearest(filepath.Base(path), files); near != "" {
		return fmt.Errorf("%w file %s; did you mean %s?", ErrNoScript, path, near)
	}
	return fmt.Errorf("%w file %s", ErrNoScript, path)
}

// lookPath finds a program in PATH, in its absolute folders alone.
func (p programs) lookPath(name string) (string, error) {
	if filepath.IsAbs(name) {
		return name, nil
	}
	for _, dir := range filepath.SplitList(variable(p.Environ, "PATH")) {
		if !filepath.IsAbs(dir) {
			continue // a program found by where one happens to stand is none to run on every server
		}
		full := filepath.Join(dir, name)
		if info, err := os.Stat(full); err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return full, nil
		}
	}
	return "", fmt.Errorf("%s is not in PATH", name)
}

// variable returns the last value that an environment has for a name.
func variable(environ []string, name string) string {
	for i := len(environ) - 1; i >= 0; i-- {
		if v, ok := strings.CutPrefix(environ[i], name+"="); ok {
			return v
		}
	}
	return ""
}

// isNode reports whether a program is Node.js.
func isNode(program string) bool {
	base := filepath.Base(program)
	return base == "node" || base == "nodejs" || strings.HasPrefix(base, "node-")
}

// isLauncher reports whether a program is Node.js that runs the app in another process.
func isLauncher(program string) bool {
	return slices.Contains([]string{"npm", "npx", "yarn", "yarnpkg", "pnpm", "pnpx", "tsx", "ts-node", "next", "nodemon"}, filepath.Base(program))
}

// StartsNode reports whether a command runs an app of Node.js, by itself or behind a launcher.
func StartsNode(command []string) bool {
	return len(command) > 0 && (isNode(command[0]) || isLauncher(command[0]))
}

// fileServer makes an app of the server for files that meshnode has itself. Its variables are those of PM2's (pm2 serve).
func (c *appConfig) fileServer() {
	a, said := &c.app, func(name string) string { return c.app.Env["PM2_SERVE_"+name] }
	a.Command = []string{spec.Self, "serve", "-here"}
	if c.run.spa {
		a.Command = append(a.Command, "-spa")
	}
	if c.run.root != "" {
		a.Command = append(a.Command, c.absPath(a.Dir, c.run.root))
	}
	a.Mode = spec.ModePort
	if port := cmp.Or(c.port, said("PORT")); len(a.Listen) == 0 && (port != "" || len(a.Web.Hosts)+len(a.Web.Paths) == 0) {
		c.port = ""
		a.Listen = []string{address(cmp.Or(port, "8080"))}
		if host := said("HOST"); host != "" && said("PORT") != "" {
			a.Listen = []string{net.JoinHostPort(host, said("PORT"))}
		}
	}
	if a.Name == "" {
		a.Name = "serve"
		if len(a.Listen) > 0 {
			a.Name = "static-page-server-" + a.Listen[0][strings.LastIndexByte(a.Listen[0], ':')+1:] // as PM2 has it
		}
	}
}

// Who talks to a cluster from a laptop or a CI job has the app's files elsewhere than the servers, or not at all. What is named by a path of theirs is
// taken at its word, and they say it where it is not there.

// theirs reports whether a name that stands for nothing here can only mean something of the servers: it has a whole path, or its folder is not here.
func (p programs) theirs(what string) bool {
	_, err := os.Stat(p.Dir)
	// with blanks it is a line for a shell
	return !strings.ContainsAny(what, " \t\n;&|") && (filepath.IsAbs(what) || err != nil || p.Unbuilt && strings.ContainsAny(what, "/."))
}

// unseen is the command for what is not here: its ending alone says what runs it. A bare word without one is a program of their PATH.
func (p programs) unseen(what string) (program, error) {
	if !strings.Contains(what, "/") && filepath.Ext(what) == "" {
		return program{Command: append([]string{what}, p.InterpreterArgs...), Name: what, Script: what}, nil
	}
	path := what
	if !filepath.IsAbs(path) {
		path = filepath.Join(p.Dir, path)
	}
	ext := filepath.Ext(path)
	found := program{Command: []string{path}, Name: strings.TrimSuffix(filepath.Base(path), ext), Script: path}
	by := p.said(path)
	if by == "" {
		by = Interpreters()[ext]
	}
	if by == "" && p.Unbuilt && strings.Contains(path, "/node_modules/") { // such as node_modules/.bin/next
		by = "node"
	}
	if by == "" || by == none {
		return found, nil
	}
	by, err := p.resolve(by)
	found.Command = append(append([]string{by}, p.InterpreterArgs...), path)
	return found, err
}
