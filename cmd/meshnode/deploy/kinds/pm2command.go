package kinds

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/text/shellline"
)

// PM2Start is a command of PM2 that starts one script or app file.
type PM2Start struct {
	Target    string            // relative to Dir
	Dir       string            // relative to the project; empty for its top
	Options   map[string]string // by PM2's long name, without dashes; "true" for one without a value
	Variables []string          // NAME=value, set in front of the command
	Wrapper   string            // what else stands in front of it, like "dotenv --"

	args shellline.Command // after "--"
}

// IsFile reports whether the target is an app file.
func (s PM2Start) IsFile() bool { return appfile.Is(s.Target) }

// pm2Line is what a shell line asks of PM2.
type pm2Line struct {
	before []string // the commands that must run first
	starts []PM2Start
}

var (
	pm2ProgramRE = regexp.MustCompile(`^pm2(-runtime|-docker|-dev)?(@[\w.^~-]+)?$`)
	runnerRE     = regexp.MustCompile(`^(npx|bunx|npm|pnpm|yarn|exec|dlx|node|sudo|-y|--yes|--no-install)$`)
	// A deploy brings the files and Node.js, installs and builds. The others only keep a terminal or container busy.
	needlessRE = regexp.MustCompile(`^((npm|pnpm|yarn|bun) (ci|i|install|add|global|(run )?build)|git|nvm|` +
		`echo|sleep|true|exit|tail|wait|clear)( |$)|^yarn$`)
)

// readPM2Line returns no starts if the line starts nothing through PM2.
func (d projectDir) readPM2Line(text string) (line pm2Line) {
	var shared PM2Start // what earlier commands have set
	isLastKept := false
	commands := shellline.Expand(text, d.Scripts)
	for i, command := range commands {
		variables, rest := command.CutVariables()
		isAlternative := command.Operator == "||" || command.Operator == "|"
		wasLastKept := isLastKept
		isLastKept = false
		switch at := findPM2(rest.Words); {
		case at >= 0:
			line.addStarts(d, shared.withVariables(variables).withWrapper(rest, at), rest.Skip(at))
		case len(rest.Words) == 0:
			shared = shared.withVariables(variables)
		case rest.Words[0] == "cd" && len(rest.Words) == 2:
			shared.Dir = path.Join(shared.Dir, rest.Words[1])
		case isAlternative && wasLastKept:
			line.before[len(line.before)-1] += " " + command.Operator + " " + command.String()
			isLastKept = true
		case isAlternative || needlessRE.MatchString(rest.String()) || d.isPartOfBuild(rest):
		case len(line.starts) > 0: // the line's own program, which stays in the foreground
			own := shared
			own.Wrapper = strings.TrimSpace(own.Wrapper + " " + command.String())
			line.starts = slices.Insert(line.starts, 0, own)
		case i+1 < len(commands) && commands[i+1].Operator == "&":
			line.before = append(line.before, "("+inFolder(shared.Dir, command.String())+" &)")
		default:
			line.before = append(line.before, inFolder(shared.Dir, command.String()))
			isLastKept = true
		}
	}
	return line
}

func (d projectDir) isPartOfBuild(command shellline.Command) bool {
	return slices.ContainsFunc(shellline.Expand(d.Scripts["build"], d.Scripts), func(built shellline.Command) bool {
		return slices.Equal(built.Words, command.Words)
	})
}

// findPM2 returns the position of PM2's program among the words of a command, or -1.
func findPM2(words []string) int {
	if needlessRE.MatchString(strings.Join(words, " ")) { // as in: npm install pm2
		return -1
	}
	return slices.IndexFunc(words, func(word string) bool { return pm2ProgramRE.MatchString(path.Base(word)) })
}

func inFolder(dir, command string) string {
	if dir == "" {
		return command
	}
	return "(cd " + api.ShellQuote(dir) + " && " + command + ")"
}

// withVariables leaves those to a shell whose value refers to another variable.
func (s PM2Start) withVariables(variables []string) PM2Start {
	s.Variables = slices.Clone(s.Variables)
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		switch {
		case strings.Trim(value, "${}") == name:
		case strings.Contains(value, "$"):
			s.Wrapper = strings.TrimSpace(s.Wrapper + " " + name + `="` + value + `"`)
		default:
			s.Variables = append(s.Variables, variable)
		}
	}
	return s
}

// withWrapper keeps the words in front of PM2's program, except those that only find it.
func (s PM2Start) withWrapper(command shellline.Command, program int) PM2Start {
	for program > 0 && runnerRE.MatchString(command.Words[program-1]) {
		program--
	}
	s.Wrapper = strings.TrimSpace(s.Wrapper + " " + strings.Join(command.Raw[:program], " "))
	return s
}

// addStarts adds what a command of PM2 starts. Other commands, such as "pm2 save", add nothing.
func (l *pm2Line) addStarts(d projectDir, start PM2Start, command shellline.Command) {
	operands := start.readArguments(command.Skip(1))
	start.Dir = path.Join(start.Dir, start.Options["cwd"])
	if start.Dir == "." {
		start.Dir = ""
	}
	verb := ""
	if len(operands) > 0 {
		verb = operands[0]
	}
	switch isPlainPM2 := !strings.HasPrefix(path.Base(command.Words[0]), "pm2-"); {
	case verb == "start" && len(operands) == 1:
		operands = []string{"ecosystem.config.js"}
	case verb == "start":
		operands = operands[1:]
	case slices.Contains([]string{"reload", "restart", "startOrReload", "startOrRestart", "startOrGracefulReload"}, verb):
		operands = slices.DeleteFunc(operands[1:], func(word string) bool { // others are the names of running apps
			return !appfile.Is(word) && !d.hasFile(path.Join(start.Dir, word))
		})
	case verb == "serve" && isPlainPM2:
		start.Options["serve"] = append(operands, ".")[1]
		operands = operands[:1]
	case isPlainPM2:
		return
	}
	if len(operands) > 1 && strings.HasPrefix(path.Base(command.Words[0]), "pm2-") {
		operands = operands[:1]
	}
	for _, start.Target = range operands {
		isRepeated := slices.ContainsFunc(l.starts, func(other PM2Start) bool {
			return other.Target == start.Target && (command.Operator == "||" ||
				(other.Options["name"] == start.Options["name"] && other.Options["only"] == start.Options["only"]))
		})
		if !isRepeated {
			l.starts = append(l.starts, start)
		}
	}
}

// PM2's options that have a value. With the others, the next word is an operand.
const (
	pm2ValueOptions = "name interpreter node-args output error log-type log-date-format env instances parallel pid kill-timeout " +
		"listen-timeout max-memory-restart restart-delay exp-backoff-restart-delay max-restarts user uid gid namespace cwd hp " +
		"service-name cron-restart only ignore-watch watch-delay stop-exit-codes ext delay secret public machine-name port"
	pm2OptionalValueOptions = "log filter-env web watch"
)

func nameOfPM2Option(flag string) string {
	aliases := map[string]string{"-n": "name", "-i": "instances", "-o": "output", "-e": "error", "-l": "log", "-p": "pid", "-u": "user",
		"-k": "kill-timeout", "-c": "cron-restart", "--cron": "cron-restart", "--interpreter-args": "node-args"}
	return cmp.Or(aliases[flag], strings.TrimLeft(flag, "-"))
}

// readArguments sets the options and the script's arguments, and returns the other words.
func (s *PM2Start) readArguments(command shellline.Command) (operands []string) {
	s.Options = make(map[string]string)
	words := command.Words
	for i := 0; i < len(words); i++ {
		if words[i] == "--" {
			s.args = command.Skip(i + 1)
			break
		}
		if !strings.HasPrefix(words[i], "-") {
			operands = append(operands, words[i])
			continue
		}
		flag, value, hasValue := strings.Cut(words[i], "=")
		if count, isJoined := strings.CutPrefix(flag, "-i"); isJoined && count != "" { // like -i4
			flag, value, hasValue = "-i", count, true
		}
		name := nameOfPM2Option(flag)
		mayHaveValue := slices.Contains(strings.Fields(pm2OptionalValueOptions), name) && len(operands) > 1
		switch hasNext := i+1 < len(words); {
		case hasValue:
		case hasNext && slices.Contains(strings.Fields(pm2ValueOptions), name),
			hasNext && mayHaveValue && !strings.HasPrefix(words[i+1], "-"):
			i++
			value = words[i]
		default:
			value = "true"
		}
		s.Options[name] = value
	}
	return operands
}
