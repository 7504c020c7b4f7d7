package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/servers/systemd"
	"meshnode/node/host/processes/tool"
	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/config"
)

const bootTime = 2 * time.Minute // of one call of systemctl: a node may be asked to stop

// boot is what startup touches of this server.
type boot struct {
	folder      string // of units
	needrestart string // folder of needrestart's settings
	program     string // path of this binary
	user        string // who runs this
	systemd     bool   // whether systemd runs this server
	home        func(user string) (string, error)
	systemctl   func(ctx context.Context, args ...string) error
}

func realBoot() boot {
	b := boot{folder: "/etc/systemd/system", needrestart: "/etc/needrestart/conf.d", systemd: stat.MayExist("/run/systemd/system")}
	b.program, _ = os.Executable() // looked at when it is needed
	if u, err := user.Current(); err == nil {
		b.user = u.Username
	}
	b.home = func(name string) (string, error) {
		u, err := user.Lookup(name)
		if err != nil {
			return "", fmt.Errorf("there is no user %q on this server", name)
		}
		return u.HomeDir, nil
	}
	b.systemctl = func(ctx context.Context, args ...string) error {
		answer, err := tool.Evaluate(ctx, tool.Evaluation{Command: append([]string{"systemctl"}, args...), Env: os.Environ(), Time: bootTime, Size: 1 << 20})
		if err == nil && answer.Code != 0 {
			err = fmt.Errorf("systemctl %s: exit code %d: %s", strings.Join(args, " "), answer.Code, strings.TrimSpace(string(answer.Err)))
		}
		return err
	}
	return b
}

func startupVerb() verb {
	return verb{
		name: "startup", needsNode: true,
		args: "[-- flags of the node]", brief: "run the node as a systemd service",
		more: []string{
			"It writes the unit meshnode.service for this binary, with the node's flags after --, and",
			"starts it. Apps come back with the node; nothing needs to be saved.",
		},
		examples: []string{"meshnode startup -- -join 10.0.0.1:7946", "meshnode startup -user deploy -print"},
		declare: func(fs *flag.FlagSet) action {
			var u systemd.Unit
			var show, update bool
			fs.BoolVar(&update, "update", false, "renew the files that go with the unit; keeps your edits")
			fs.BoolVar(&show, "print", false, "print the unit and change nothing")
			fs.StringVar(&u.User, "user", "", "`user` user to run the node as (default: you)")
			fs.StringVar(&u.User, "u", "", appfile.AliasUsage+"user")
			fs.StringVar(&u.DataDir, "data-dir", "", "`dir` data folder of the node (default that user's)")
			return withPM2Flags(fs, func(ctx context.Context, c *console, in input) error {
				if err := onlySystemd(in.args); err != nil {
					return err
				}
				if update {
					if show || u.User+u.DataDir != "" || len(in.after) > 0 {
						return usagef("-update takes no other flags")
					}
					return c.updateService(ctx)
				}
				if err := c.completeUnit(&u, in.after); err != nil {
					return err
				}
				if show {
					return c.printText(u.Text())
				}
				return c.install(ctx, u)
			})
		},
	}
}

func unstartupVerb() verb {
	return verb{
		name: "unstartup", needsNode: true,
		brief:    "undo startup: stop the node's service and remove its unit",
		more:     []string{"The node's data folder stays. The apps' connections may finish first."},
		examples: []string{"meshnode unstartup"},
		declare: func(*flag.FlagSet) action {
			return func(ctx context.Context, c *console, in input) error {
				if err := onlySystemd(append(in.args, in.after...)); err != nil {
					return err
				}
				path := filepath.Join(c.boot.folder, systemd.UnitName)
				if !stat.MayExist(path) {
					return c.print("there is no %s; nothing to undo", path)
				}
				if err := c.mayBoot("unstartup"); err != nil {
					return err
				}
				if err := c.boot.systemctl(ctx, "disable", "--now", systemd.UnitName); err != nil {
					return err
				}
				if err := c.boot.serviceFiles().Remove(); err != nil {
					return fmt.Errorf("remove the unit: %w", err)
				}
				if err := c.boot.systemctl(ctx, "daemon-reload"); err != nil {
					return err
				}
				return c.print("%s is stopped and removed", systemd.UnitName)
			}
		},
	}
}

// onlySystemd refuses arguments but for the name of systemd, which PM2's users may give, and which is the only one.
func onlySystemd(args []string) error {
	if slices.Equal(args, []string{"systemd"}) {
		return nil
	}
	return input{args: args}.noArgs()
}

// mayBoot refuses what only root can do on a server with systemd, and says how.
func (c *console) mayBoot(words ...string) error {
	switch {
	case !c.boot.systemd:
		return errors.New("this server does not use systemd; have its init system run the node in the foreground: meshnode")
	case c.boot.user != "root":
		line := append([]string{"sudo", "env", "PATH=" + c.variable("PATH"), c.boot.program}, words...)
		return fmt.Errorf("only root may do that; run: %s", commandText(line))
	}
	return nil
}

// install writes the unit and starts it.
func (c *console) install(ctx context.Context, u systemd.Unit) error {
	words := append([]string{"startup", "-user", u.User, "-data-dir", u.DataDir, "--"}, u.Args...)
	if err := c.mayBoot(words...); err != nil {
		return err
	}
	active := c.boot.systemctl(ctx, "is-active", "--quiet", systemd.UnitName) == nil
	if !active && answers(ctx, filepath.Join(u.DataDir, config.SocketName)) {
		return fmt.Errorf("a node is already using the data folder %s outside the service; stop it, then try again", u.DataDir)
	}
	path := filepath.Join(c.boot.folder, systemd.UnitName)
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read the unit: %w", err)
	}
	changed := string(old) != u.Text()
	if changed {
		if err := os.WriteFile(path, []byte(u.Text()), 0o644); err != nil {
			return fmt.Errorf("write the unit: %w", err)
		}
		c.say("%s is written", path)
	}
	if err := c.boot.serviceFiles().Update(); err != nil {
		return err
	}
	for _, call := range [][]string{{"daemon-reload"}, {"enable", systemd.UnitName}, {"start", "--no-block", systemd.UnitName}} {
		if err := c.boot.systemctl(ctx, call...); err != nil {
			return err
		}
	}
	if active && changed {
		return c.print("the node starts with this server; the running node keeps its old flags until: systemctl restart meshnode")
	}
	return c.print("the node starts now, and with this server; see: systemctl status meshnode")
}

func (b boot) serviceFiles() systemd.Files {
	return systemd.Files{UnitDir: b.folder, NeedrestartDir: b.needrestart}
}

// updateService also works while systemd does not run, because a package may be installed into an image.
func (c *console) updateService(ctx context.Context) error {
	if c.boot.user != "root" {
		return c.mayBoot("startup", "-update")
	}
	err := c.boot.serviceFiles().Update()
	if err == nil && c.boot.systemd {
		err = c.boot.systemctl(ctx, "daemon-reload")
	}
	if err != nil {
		return err
	}
	return c.print("the unit is up to date")
}

// answers reports whether a node listens on a socket.
func answers(ctx context.Context, socket string) bool {
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", socket)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// completeUnit fills in what no flag said, and checks the node's flags before systemd meets them.
func (c *console) completeUnit(u *systemd.Unit, args []string) error {
	u.Program, u.Path, u.Args = c.boot.program, c.variable("PATH"), args
	if u.Program == "" {
		return errors.New("cannot find this program's path; write the unit by hand, from deploy/meshnode.service")
	}
	if u.User == "" {
		u.User = c.boot.user
	}
	home, err := c.boot.home(u.User)
	if err != nil {
		return err
	}
	flags := flag.NewFlagSet("meshnode", flag.ContinueOnError)
	node := config.NewFlags(flags)
	rest, after, err := config.ParseArgs(flags, args)
	if err != nil {
		return usagef("after --: %v", err)
	}
	if rest = append(rest, after...); len(rest) > 0 {
		return usagef("only node flags may follow --; %q is not one", rest[0])
	}
	// Only the flags are checked here. Without a folder, the check would fail for every caller but root.
	if _, err := node.Resolve([]string{"MESHNODE_DATA_DIR=" + systemd.DataDir}); err != nil {
		return err
	}
	named := ""
	flags.Visit(func(f *flag.Flag) {
		if f.Name == "data-dir" {
			named = f.Name
		}
	})
	switch {
	case named != "":
		return usagef("-%s belongs before --", named)
	case u.DataDir != "":
		u.DataDir = c.path(u.DataDir)
	case u.User == "root" || home == systemd.DataDir:
		u.DataDir = systemd.DataDir
	default:
		u.DataDir = filepath.Join(home, ".local/state/meshnode")
	}
	return nil
}
