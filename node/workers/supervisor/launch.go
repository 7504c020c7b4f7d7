package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"meshnode/node/workers/supervisor/process"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/priority"
	"meshnode/node/host/processes/privilege"
	"meshnode/node/host/rights"
	"meshnode/node/workers/supervisor/keeper"
	"meshnode/node/workers/supervisor/nodeipc"
)

// ipcFD is the descriptor of the IPC channel in the worker: the first after standard input, output and error.
const ipcFD = 3

// Embedded creates the server of a worker that runs inside the node. The server must read files with the permissions of user. Such a worker
// is supervised and has a private port like any other, but its PID is 0 and it restarts with the node.
type Embedded func(user *rights.User) (Server, error)

// Server is the in-process server of an embedded worker.
type Server = process.Server

// launcher starts a worker's process and fills in its address and channels. Tests replace launchProcess with a fake.
type launcher func(p *workerProcess) (process.Process, error)

func launchProcess(p *workerProcess) (process.Process, error) {
	path, err := FindProgram(p.spec.Dir, p.spec.Command, p.spec.Tools...)
	if err == nil {
		p.account, err = lookupAccount(p.spec.Account)
	}
	if p.User = p.account.fileRights(); err == nil {
		err = checkDirAccess(p.User, p.spec)
	}
	if err != nil {
		return nil, err
	} else if p.spec.Account.Embedded != nil {
		return launchServer(p)
	}
	if err := forkWorker(p, path); err != nil {
		p.closeChannels()
		p.finish()
		p.sup.groups.Remove(p.number)
		return nil, err
	}
	return newProcessGroup(p, false), nil
}

func newProcessGroup(p *workerProcess, isReaped bool) *process.Group {
	return &process.Group{Keeper: p.sup.o.Keeper, PID: p.PID, Marker: p.marker, LeaderOnly: p.spec.Account.LeaveTree, WasReaped: isReaped,
		WasStopped: p.loadRecord().StopSent}
}

func launchServer(p *workerProcess) (process.Process, error) {
	server, err := p.spec.Account.Embedded(p.User)
	if err != nil {
		return nil, err
	}
	lc := net.ListenConfig{KeepAlive: -1}
	lc.SetMultipathTCP(false)
	l, err := lc.Listen(context.Background(), "tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("open the worker's private port: %w", err)
	}
	p.Addr = l.Addr().String()
	p.slot.logs.SetPolicy(p.spec.Logs)
	return process.Serve(server, l), nil
}

// choosePort assigns the worker's private address, unless it has no clients or gets them over IPC (ModeCluster). Service.Connect is the
// address of an external program that serves instead. In ModeSocket it returns the listening socket for the worker to inherit.
func choosePort(p *workerProcess) (listener *os.File, err error) {
	switch {
	case p.spec.Mode == ModeCluster || !p.spec.Serves:
	case p.spec.Health.Service.Connect != "":
		p.Addr = p.spec.Health.Service.Connect
	case p.spec.Mode == ModeSocket:
		p.Addr, listener, err = listenLoopback()
	default:
		p.Addr, err = freeLoopback()
	}
	if _, port, _ := net.SplitHostPort(p.Addr); p.Addr != "" {
		p.spec.Port, err = strconv.Atoi(port)
	}
	return listener, err
}

// forkWorker starts the process through the keeper, the parent process of node and workers, so that it survives node restarts.
func forkWorker(p *workerProcess, path string) (err error) {
	fds := &descriptors{cgroup: -1}
	defer fds.close()
	if fds.listener, err = choosePort(p); err != nil {
		return err
	}
	if err := fds.openAll(p); err != nil {
		return err
	}
	argv := nodeipc.OffsetInspectorPort(p.spec.Command, p.Slot)
	if fds.listener != nil { // LISTEN_PID must be the worker's PID, which is unknown before the fork
		path, argv = "/bin/sh", append([]string{"sh", "-c", `export LISTEN_PID=$$; exec "$@"`, "sh"}, argv...)
		if p.startup.socket, err = unix.FcntlInt(uintptr(rawFD(fds.listener)), unix.F_DUPFD_CLOEXEC, 0); err != nil {
			return fmt.Errorf("keep the worker's socket: %w", err)
		}
	}
	p.instanceOffset = p.slot.chooseInstance() - p.Slot
	start := keeper.Start{Name: workerRecordKey(p.ID), Path: path, Argv: argv, Env: append(p.sup.o.environ(os.Environ(), p), fds.env...),
		Dir: p.spec.Dir, OpenFiles: p.spec.Account.Limits.OpenFiles, Inherit: len(fds.inherited), Cgroup: fds.cgroup >= 0}
	if p.account != nil {
		start.User = &p.account.Account
	}
	p.updateRecord(func(r *workerRecord) {
		r.Spec, r.Addr, r.User, r.InstanceOffset = p.spec, p.Addr, p.User.ID(), p.instanceOffset
	})
	if start.Meta, err = json.Marshal(p.loadRecord()); err == nil {
		p.PID, err = p.sup.o.Keeper.Start(start, fds.listFDs())
	}
	if err == nil && p.spec.Account.IsPreview {
		_ = priority.Lower(p.PID) // it may have exited
	}
	return err
}

// FindProgram returns the executable that command starts in dir. An error tells the operator what is missing on this server.
func FindProgram(dir string, command []string, tools ...string) (string, error) {
	if fi, err := os.Stat(dir); err != nil || !fi.IsDir() {
		return "", fmt.Errorf("the app's folder %s is not on this server; copy the app here, to the same path", dir)
	}
	if script := findScriptArg(command); script != "" {
		if _, err := os.Stat(script); err != nil {
			return "", fmt.Errorf("%s is not on this server; copy the app here, to the same path", script)
		}
	}
	return resolveExecutable(findTool(command[0], tools), dir)
}

// Self is the program name that stands for the running meshnode binary in a command.
const Self = "meshnode"

func resolveExecutable(name, dir string) (string, error) {
	if name == Self {
		return selfExecutable(), nil
	}
	if strings.Contains(name, "/") {
		if !filepath.IsAbs(name) {
			name = filepath.Join(dir, name)
		}
		if _, err := os.Stat(name); errors.Is(err, os.ErrNotExist) {
			return "", fmt.Errorf("%s is not on this server; copy it here, to the same path", name)
		}
		return name, nil
	}
	path, err := exec.LookPath(name)
	if err != nil {
		return "", fmt.Errorf("start %s: it is not in PATH on this server", name)
	}
	return filepath.Abs(path)
}

func selfExecutable() string {
	if path, err := os.Executable(); err == nil {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return fmt.Sprintf("/proc/%d/exe", os.Getpid())
}

// findScriptArg returns the first argument that is an absolute script path, or "". Later ones are the script's own arguments.
func findScriptArg(command []string) string {
	for _, arg := range command[1:] {
		if !strings.HasPrefix(arg, "/") {
			continue
		}
		for _, ext := range []string{".js", ".cjs", ".mjs", ".ts", ".py", ".rb", ".sh", ".php"} {
			if strings.HasSuffix(arg, ext) {
				return arg
			}
		}
	}
	return ""
}

// checkDirAccess fails if user cannot enter the working directory. The error from exec would misleadingly name the program.
func checkDirAccess(user *rights.User, spec Spec) error {
	err := user.Do(func() error {
		_, err := os.Stat(spec.Dir + "/.")
		return err
	})
	if errors.Is(err, privilege.ErrUserChange) {
		return err
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("user %s may not enter the app's folder %s; set cwd to another folder, or give the user access",
			cmp.Or(spec.Account.User, spec.Account.Project.Name), spec.Dir)
	}
	return nil // starting the process reports any other error
}
