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

	"meshnode/node/portable/config"
	"meshnode/store/wholefile"
)

// Variables holds node settings, keyed by flag name. "key" is the cluster key.
type Variables map[string]string

func envVarName(flag string) string {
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

// Environ returns the non-empty variables as sorted NAME=value strings.
func (v Variables) Environ() (lines []string) {
	for _, flag := range slices.Sorted(maps.Keys(v)) {
		if v[flag] != "" {
			lines = append(lines, envVarName(flag)+"="+v[flag])
		}
	}
	return lines
}

// Contains reports whether every variable in others has the same value in v.
func (v Variables) Contains(others Variables) bool {
	for flag, value := range others {
		if v[flag] != value {
			return false
		}
	}
	return true
}

// Validate rejects values that the node would reject or that systemd would parse differently (EnvironmentFile in systemd.exec(5)).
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

// writeTo updates the variables in an environment file and keeps its other lines. An empty value removes the variable.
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
			return strings.HasPrefix(strings.TrimSpace(line), envVarName(flag)+"=")
		})
	}
	text := strings.Join(append(lines, v.Environ()...), "\n") + "\n"
	return cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), wholefile.Write(path, []byte(text), 0o600))
}
