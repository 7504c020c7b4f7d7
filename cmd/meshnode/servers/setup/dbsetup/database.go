package dbsetup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
	"meshnode/store/wholefile"
)

// Manager installs and changes the databases of the server that this process runs on.
type Manager struct {
	System  system.Runner
	DataDir string            // of the node
	Ports   *system.HeldPorts // only the steps of a replica need it
}

// InstanceGoal is what a server shall have of a database.
type InstanceGoal int

// Values of InstanceGoal.
const (
	ProgramsOnly InstanceGoal = iota // to try backups
	Existing                         // a running instance with its data
	New                              // the same, but it is made if this server never had one
	Replacement                      // the same, even if its data folder is gone
	Stopped
	Removed   // with its data
	Extended  // the package of Instance.Extension, if this server has PostgreSQL
	Upgraded  // the newest major version of PostgreSQL, with the present data
	Preloaded // a running PostgreSQL with the library of Instance.Extension
)

// Instance is the request of SetUpInstance.
type Instance struct {
	api.DatabaseResult
	Goal        InstanceGoal
	Connections int  // the limit of a new instance
	Resizes     bool // an existing one restarts with that limit
	Extension   string
}

func (in Instance) unitFile() string { return formatUnitPath(in.Unit()) }

func formatUnitPath(unit string) string { return "/etc/systemd/system/" + unit + ".service" }

// SetUpInstance brings this server to the goal. It can be repeated.
func (m Manager) SetUpInstance(ctx context.Context, in Instance) error {
	switch in.Goal {
	case Stopped, Removed:
		return m.stopInstance(ctx, in)
	case Extended:
		return m.installExtension(ctx, in.Extension)
	case Preloaded:
		return m.preloadLibrary(ctx, in)
	case Upgraded:
		return m.upgradePostgres(ctx)
	default:
	}
	err := m.installEngine(ctx, in.Engine)
	if err != nil || in.Goal == ProgramsOnly {
		return err
	}
	switch {
	case in.Engine == spec.Postgres && stat.MayExist(patroniDropIn):
		return m.useReplica(ctx, in)
	case in.Engine == spec.Redis && stat.MayExist(Replica{Database: in.DatabaseResult}.startDropIn()):
		return m.useRedisMember(ctx, in)
	case stat.MayExist(in.SettingsFile()):
		return m.startOrReplace(ctx, in)
	case in.Goal == Existing, in.Goal == New && stat.MayExist(in.unitFile()):
		return fmt.Errorf("the data folder %s is missing; mount its disk, or if that is lost: %s -force", in.Folder(),
			api.FormatDatabaseCommand("restore", in.DatabaseID))
	default:
		err = m.initializeFolder(ctx, in)
	}
	if err != nil {
		return err
	}
	return m.startInstance(ctx, in)
}

// initializeFolder works under another name, so that a data folder is never half made. The rename replaces no files.
func (m Manager) initializeFolder(ctx context.Context, in Instance) error {
	draft, user := in.Folder()+".new", string(in.Engine)
	if stat.MayExist(in.unitFile()) { // it may still run, on deleted files
		_, _ = m.System.Run(ctx, "systemctl", "stop", in.Unit()) // otherwise its port is reported
	}
	if isListening(ctx, in.InstancePort()) {
		return fmt.Errorf("another program listens on port %d; stop it, or choose another server with -on-node", in.InstancePort())
	}
	commands := [][]string{{"rm", "-rf", draft}, {"install", "-d", "-m", "755", spec.DatabasesFolder},
		{"install", "-d", "-m", "700", "-o", user, "-g", user, draft}}
	if in.Engine == spec.Postgres {
		commands = append(commands, formatInitdb(draft))
	}
	err := m.System.RunAll(ctx, commands...)
	for name, text := range formatSettings(in, readMemorySize(), cmp.Or(m.System.ReadProperty(ctx, "User"), "root")) {
		if err == nil {
			err = writeSetting(filepath.Join(draft, name), text)
		}
	}
	if err != nil {
		return err
	}
	return m.System.RunAll(ctx, []string{"chown", "-hR", user + ":", draft}, []string{"mv", "-T", draft, in.Folder()},
		[]string{"sync", spec.DatabasesFolder})
}

func formatInitdb(folder string) []string {
	return append([]string{"runuser", "-u", "postgres", "--", filepath.Join(findPostgres(), "initdb"), "--auth=peer", "--data-checksums",
		"--pgdata", folder}, strings.Fields(spec.PostgresLocale)...)
}

// writeSetting relies on the data folder, which only the engine's user may enter.
func writeSetting(path, text string) error {
	return cmp.Or(wholefile.Write(path, []byte(text), 0o644), os.Chmod(path, 0o644))
}

// appendSetting overrides any earlier line, in both engines.
func appendSetting(path, line string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	_, err = file.WriteString("\n" + line)
	return cmp.Or(err, file.Close())
}

func (m Manager) stopInstance(ctx context.Context, in Instance) (err error) {
	if in.Engine != spec.Redis || in.Name == "" {
		return errors.New("only a project's own Redis is stopped; PostgreSQL has the data of others")
	}
	member := Replica{Database: in.DatabaseResult}
	err = m.stopRedis(ctx, member)
	if err != nil || in.Goal == Stopped {
		return err
	}
	copies, _ := filepath.Glob(in.Folder() + "-until-*") // the pattern is valid
	err = m.System.RunAll(ctx, append([]string{"rm", "-rf", in.unitFile(), in.Folder()}, copies...))
	if err != nil {
		return err
	}
	return m.removeMemberFiles(ctx, member)
}
