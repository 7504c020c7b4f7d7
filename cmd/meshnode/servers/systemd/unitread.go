package systemd

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"strings"

	"meshnode/node/portable/config"
)

// ReadConfig reads the node's flags and variables from the systemd unit that "meshnode startup" wrote. flags is nil
// if there is no unit, or if its ExecStart has arguments other than node flags.
func (f Files) ReadConfig() (flags *config.Flags, environ []string, unit string) {
	unit = filepath.Join(f.UnitDir, UnitName)
	raw, err := os.ReadFile(unit)
	if err != nil {
		return nil, nil, ""
	}
	var args, fileVars []string
	for line := range strings.Lines(string(raw)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch key {
		case "ExecStart":
			args = splitUnitWords(strings.ReplaceAll(value, "$$", "$"))
		case "Environment":
			environ = append(environ, splitUnitWords(value)...)
		case "EnvironmentFile":
			fileVars = append(fileVars, ReadEnvFile(strings.TrimPrefix(value, "-"))...)
		}
	}
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	flags = config.NewFlags(fs)
	if len(args) == 0 {
		return nil, nil, ""
	}
	if rest, after, err := config.ParseArgs(fs, args[1:]); err != nil || len(rest)+len(after) > 0 {
		return nil, nil, ""
	}
	return flags, append(environ, fileVars...), unit // in systemd, EnvironmentFile overrides Environment
}

// ReadPaths returns the service's data folder and PATH.
func (f Files) ReadPaths() (dataDir, searchPath string) {
	_, environ, _ := f.ReadConfig()
	dropIns, _ := filepath.Glob(filepath.Join(f.UnitDir, UnitName+".d", "*.conf")) // the pattern is valid
	for _, path := range dropIns {
		text, _ := os.ReadFile(path) // as for EnvFile, it may be root's alone
		for line := range strings.Lines(string(text)) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			if key == "Environment" {
				environ = append(environ, splitUnitWords(value)...)
			}
		}
	}
	for _, variable := range append(environ, ReadEnvFile(EnvFile)...) {
		name, value, _ := strings.Cut(variable, "=")
		switch name {
		case config.EnvPrefix + "DATA_DIR":
			dataDir = value
		case "PATH":
			searchPath = value
		}
	}
	return cmp.Or(dataDir, DataDir), searchPath
}

// ReadEnvFile returns a file's KEY=value entries. It ignores read errors, because only root may read the file with the cluster key.
func ReadEnvFile(path string) (out []string) {
	raw, _ := os.ReadFile(path)
	for line := range strings.Lines(string(raw)) {
		key, value, ok := strings.Cut(strings.TrimSpace(line), "=")
		if ok && !strings.HasPrefix(key, "#") && !strings.HasPrefix(key, ";") {
			out = append(out, key+"="+strings.Trim(value, `"'`))
		}
	}
	return out
}

// splitUnitWords splits a line of a systemd unit into words, undoing double quotes, backslash escapes and %%.
func splitUnitWords(line string) (out []string) {
	var b strings.Builder
	quoted, inWord := false, false
	for i := 0; i < len(line); i++ {
		switch c := line[i]; {
		case c == '"':
			quoted, inWord = !quoted, true
		case c == ' ' && !quoted:
			if inWord {
				out = append(out, b.String())
				b.Reset()
			}
			inWord = false
		case c == '\\' && strings.HasPrefix(line[i:], `\n`):
			inWord = true
			b.WriteByte('\n')
			i++
		case (c == '\\' || c == '%') && i+1 < len(line):
			inWord = true
			i++
			b.WriteByte(line[i])
		default:
			inWord = true
			b.WriteByte(c)
		}
	}
	if inWord {
		out = append(out, b.String())
	}
	return out
}
