package system

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/node/host/processes/tool"
	"meshnode/node/host/stat"
	"meshnode/node/portable/config"
)

// systemPath is the PATH that systemd gives a service (systemd.exec(5)).
const systemPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Runner runs programs on this machine.
type Runner struct {
	Environ []string
	Report  func(note string) // shows progress to the operator
}

// LookPath returns the path of a program as a service would find it, or "".
func LookPath(name string) string {
	for _, dir := range filepath.SplitList(systemPath) {
		if path := filepath.Join(dir, name); stat.Exists(path) {
			return path
		}
	}
	return ""
}

// Run returns a command's stdout, within limits on time and output size. On failure, the error includes the last lines of output.
func (r Runner) Run(ctx context.Context, name string, args ...string) (string, error) {
	environ := slices.DeleteFunc(slices.Clone(r.Environ), func(v string) bool { return strings.HasPrefix(v, config.EnvPrefix) })
	result, err := tool.Evaluate(ctx, tool.Evaluation{Command: append([]string{cmp.Or(LookPath(name), name)}, args...), Dir: "/",
		// Ubuntu's needrestart would restart other services after an install.
		Env:  append(environ, "PATH="+systemPath, "LC_ALL=C", "DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1"),
		Time: time.Hour, Size: 16 << 20})
	if err == nil && result.Code != 0 {
		err = fmt.Errorf("%s has failed with exit code %d: %s", filepath.Base(name), result.Code,
			JoinLastLines(cmp.Or(string(result.Err), string(result.Out))))
	}
	return strings.TrimSpace(string(result.Out)), err
}

// RunAll runs the commands in order, until one fails.
func (r Runner) RunAll(ctx context.Context, commands ...[]string) error {
	for _, command := range commands {
		if _, err := r.Run(ctx, command[0], command[1:]...); err != nil {
			return err
		}
	}
	return nil
}

// JoinLastLines returns the end of a program's output as one line.
func JoinLastLines(text string) string {
	lines := slices.Compact(strings.FieldsFunc(text, func(r rune) bool { return r == '\n' }))
	return strings.Join(lines[max(len(lines)-3, 0):], "; ")
}

// ReadProperty returns a systemd property of the node's service, or "" if there is no service.
func (r Runner) ReadProperty(ctx context.Context, name string) string {
	value, _ := r.Run(ctx, "systemctl", "show", "--value", "--property="+name, "meshnode.service")
	return value
}
