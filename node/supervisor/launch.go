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

	"meshnode/node/supervisor/process"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/supervisor/keeper"
	"meshnode/node/supervisor/nodeipc"
)

// ipcFD is the descriptor of the IPC channel in the worker: the first after standard input, output and error.
const ipcFD = 3

// Embedded returns the server of a worker that needs no process. It must read files with the rights of user. Such a worker has a slot and a
// private port like any other. Its PID is 0, and the node's next process starts it again.
type Embedded func(user *rights.User) (Server, error)

// Server is what an embedded worker runs.
type Server = process.Server

// launcher starts the process of a worker, and fills in how it is reached.
type launcher func(p *workerProcess) (process.Process, error)

// launchProcess is the launcher outside of tests.
func launchProcess(p *workerProcess) (process.Process, error) {
	path, err := Find(p.spec.Dir, p.spec.Command, p.spec.Tools...)
	if err == nil {
		p.account, err = accountOf(p.spec.Account)
	}
	if p.User = p.account.rights(); err == nil {
		err = mayEnter(p.User, p.spec)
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
	return newGroup(p, false), nil
}

func newGroup(p *workerProcess, isReaped bool) *process.Group {
	return &process.Group{Keeper: p.sup.o.Keeper, PID: p.PID, Mark: p.run, LeaderOnly: p.spec.Account.LeaveTree, WasReaped: isReaped,
		WasStopped: p.record().Asked}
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

// choosePort finds a private port. In mode socket it returns the socket that the worker inherits.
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

func forkWorker(p *workerProcess, path string) (err error) {
	b := &descriptors{cgroup: -1}
	defer b.close()
	if b.listener, err = choosePort(p); err != nil {
		return err
	}
	if err := b.pack(p); err != nil {
		return err
	}
	argv := nodeipc.Inspected(p.spec.Command, p.Slot)
	if b.listener != nil { // LISTEN_PID is the number of the process, which is known only once it is there
		path, argv = "/bin/sh", append([]string{"sh", "-c", `export LISTEN_PID=$$; exec "$@"`, "sh"}, argv...)
		if p.startup.socket, err = unix.FcntlInt(uintptr(number(b.listener)), unix.F_DUPFD_CLOEXEC, 0); err != nil {
			return fmt.Errorf("keep the worker's socket: %w", err)
		}
	}
	start := keeper.Start{Name: keptAs(p.ID), Path: path, Argv: argv, Env: append(p.sup.o.environ(os.Environ(), p), b.env...),
		Dir: p.spec.Dir, OpenFiles: p.spec.Account.Limits.OpenFiles, Inherit: len(b.theirs), Cgroup: b.cgroup >= 0}
	if p.account != nil {
		start.User = &p.account.Account
	}
	p.note(func(r *workerRecord) { r.Spec, r.Addr, r.User = p.spec, p.Addr, p.User.Number() })
	if start.Meta, err = json.Marshal(p.record()); err == nil {
		p.PID, err = p.sup.o.Keeper.Start(start, b.all())
	}
	return err
}

// Find returns the file of the program that a command starts in a folder, or says what of it is not on this server, and what to do.
func Find(dir string, command []string, tools ...string) (string, error) {
	if fi, err := os.Stat(dir); err != nil || !fi.IsDir() {
		return "", fmt.Errorf("the app's folder %s is not on this server; copy the app here, to the same path", dir)
	}
	if text := scriptOf(command); text != "" {
		if _, err := os.Stat(text); err != nil {
			return "", fmt.Errorf("%s is not on this server; copy the app here, to the same path", text)
		}
	}
	return program(findTool(command[0], tools), dir)
}

// Self, as the first word of a command, is the binary that this process runs.
const Self = "meshnode"

// program finds the file of a command's first word: a path is taken from the working directory, a bare name looked up in PATH.
func program(name, dir string) (string, error) {
	if name == Self {
		return self(), nil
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

// self is the file that this process runs, also where another one has its name by now.
func self() string {
	if path, err := os.Executable(); err == nil {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return fmt.Sprintf("/proc/%d/exe", os.Getpid())
}

// scriptOf returns the first argument that is the absolute path of a program text: it must be there for the worker to start. Those
// after it are the program's own business.
func scriptOf(command []string) string {
	for _, arg := range command[1:] {
		if !strings.HasPrefix(arg, "/") {
			continue
		}
		for _, end := range []string{".js", ".cjs", ".mjs", ".ts", ".py", ".rb", ".sh", ".php"} {
			if strings.HasSuffix(arg, end) {
				return arg
			}
		}
	}
	return ""
}

// mayEnter fails where a worker's user may not go into its folder: the start itself would speak of the program.
func mayEnter(user *rights.User, spec Spec) error {
	err := user.Do(func() error {
		_, err := os.Stat(spec.Dir + "/.")
		return err
	})
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("user %s may not enter the app's folder %s; give the app another one by cwd, or open that to the user",
			cmp.Or(spec.Account.User, spec.Account.Project.Name), spec.Dir)
	}
	return nil // what else is wrong is the start's to say
}
