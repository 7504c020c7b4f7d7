package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/config"
	"meshnode/store/wholefile"
)

// Variables are settings of the node, by the names of their flags. "key" is the cluster key.
type Variables map[string]string

func nameVariable(flag string) string {
	return config.EnvPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

func parseVariables(environ []string) Variables {
	v := Variables{}
	for _, line := range environ {
		if rest, found := strings.CutPrefix(line, config.EnvPrefix); found {
			name, value, _ := strings.Cut(rest, "=")
			v[strings.ToLower(strings.ReplaceAll(name, "_", "-"))] = value
		}
	}
	return v
}

// Environ returns those that have a value as NAME=value, in order.
func (v Variables) Environ() (lines []string) {
	for _, flag := range slices.Sorted(maps.Keys(v)) {
		if v[flag] != "" {
			lines = append(lines, nameVariable(flag)+"="+v[flag])
		}
	}
	return lines
}

// Contains reports whether v has all of the others, with their values.
func (v Variables) Contains(others Variables) bool {
	for flag, value := range others {
		if v[flag] != value {
			return false
		}
	}
	return true
}

// Validate refuses what the node would refuse, and what systemd would read differently (EnvironmentFile in systemd.exec(5)).
func (v Variables) Validate() error {
	args := []string{"-data-dir=/"}
	for _, flag := range slices.Sorted(maps.Keys(v)) {
		if strings.ContainsAny(v[flag], "\\\"'\r\n") {
			return fmt.Errorf("-%s: leave out quotes, backslashes and line ends", flag)
		} else if flag != "key" && flag != "token" {
			args = append(args, "-"+flag+"="+v[flag])
		}
	}
	_, _, err := config.Load(args, nil)
	return err
}

// writeTo changes these variables in a file, and keeps its other lines. An empty value removes one.
func (v Variables) writeTo(path string) error {
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	var lines []string
	for line := range strings.Lines(string(old)) {
		lines = append(lines, strings.TrimSuffix(line, "\n"))
	}
	for flag := range v {
		lines = slices.DeleteFunc(lines, func(line string) bool {
			return strings.HasPrefix(strings.TrimSpace(line), nameVariable(flag)+"=")
		})
	}
	text := strings.Join(append(lines, v.Environ()...), "\n") + "\n"
	return cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), wholefile.Write(path, []byte(text), 0o600))
}
