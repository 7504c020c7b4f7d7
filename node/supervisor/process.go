package supervisor

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/supervisor/keeper"
	"meshnode/node/supervisor/nodeipc"
	"meshnode/node/supervisor/output"
)

// process is one run of a slot's worker, from fork to the end of all that it started.
type process struct {
	Worker
	birth
	rise
	spec   Spec
	sup    *Supervisor
	notify *notifier
	output *output.Run // nil until it has pipes
	place  place
	life   life
	health health
	notes  notes
	slot   *slot
	done   chan struct{} // closed when the process has ended and its output is stored

	standing // owned by the slot
	minded   // owned by the minder
}

// birth is what is settled at the fork.
type birth struct {
	number  int      // unique for the life of the keeper
	run     string   // the mark of its descendants
	account *account // nil = the node's own
	started time.Time
}

// notes are what the keeper was told of a process.
type notes struct {
	mu     sync.Mutex
	record record
	waits  waitState // changed only inside process.note, which holds mu
}

// standing is what a process is to its slot.
type standing struct {
	ready   bool
	retired *retireAction // how it is stopped; nil until then
	end     ending        // set before done is closed
}

// ipcFD is the descriptor of the IPC channel in the worker: the first after standard input, output and error.
const ipcFD = 3

// start forks a worker for the slot. The returned process reports its end, and before it perhaps its readiness, to the slot's events.
func (s *slot) start(spec Spec) (*process, error) {
	spec = s.sup.fallBack(spec)
	number := int(s.sup.starts.Add(1))
	id := fmt.Sprintf("%s/%d#%d", s.app, s.index, number)
	p := s.process(spec, number, s.sup.o.NodeID+"/"+id)
	p.Worker = Worker{ID: id, App: s.app, Slot: s.index, Release: spec.Release, Mode: spec.Mode, Serves: spec.Serves, Header: spec.Account.Header,
		Checks: newChecks(spec)}
	if u := spec.Uncaught; u != nil && !u.Alone {
		p.Uncaught = u.Addrs
	}
	p.calm = s.calm(spec)
	if files := s.sup.o.Files; files != nil {
		if err := files.BeforeStart(spec); err != nil {
			return nil, fmt.Errorf("prepare the app's files: %w", err)
		}
	}
	path, err := p.prepare()
	if err == nil {
		err = p.launch(s, path)
	}
	if err != nil {
		if files := s.sup.o.Files; files != nil {
			files.AfterExit(spec)
		}
		return nil, err
	}
	s.sup.meter.count(metricStarts, 1)
	return p, nil
}

func (s *slot) process(spec Spec, number int, run string) *process {
	return &process{spec: spec, birth: birth{number: number, run: run}, rise: rise{socket: -1, up: make(chan struct{})}, sup: s.sup,
		done: make(chan struct{}), slot: s, life: life{killed: make(chan struct{}), cutOff: make(chan struct{})},
		place: place{router: s.sup.o.Router, standby: spec.Health.Service != Service{}},
		notes: notes{record: record{Restarts: s.state.status.Restarts, Finished: s.state.status.Finished}}}
}

// prepare chooses what the process needs before its fork, and returns the program's path.
func (p *process) prepare() (string, error) {
	path, err := Find(p.spec.Dir, p.spec.Command, p.spec.Tools...)
	if err == nil && p.spec.Mode != ModeCluster && p.spec.Serves {
		err = p.choosePort()
	}
	return path, err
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

// choosePort finds a private port; in mode socket the worker inherits the socket that listens on it.
func (p *process) choosePort() (err error) {
	switch {
	case p.spec.Health.Service.Connect != "":
		p.Addr = p.spec.Health.Service.Connect
	case p.spec.Mode == ModeSocket:
		p.Addr, p.inherit, err = listenLoopback()
	default:
		p.Addr, err = freeLoopback()
	}
	if err == nil {
		_, port, _ := net.SplitHostPort(p.Addr)
		p.spec.Port, err = strconv.Atoi(port)
	}
	return err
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

// launch forks the process and starts all that watches over it.
func (p *process) launch(s *slot, path string) (err error) {
	if p.account, err = accountOf(p.spec.Account); err != nil {
		return err
	}
	p.User = p.account.rights()
	if err := mayEnter(p.User, p.spec); err != nil {
		return err
	}
	if p.spec.Account.Embedded != nil {
		return p.embed(s)
	}
	b := &baggage{}
	defer func() {
		b.close()
		if err != nil {
			p.closeSide()
			p.finish()
			s.sup.groups.Remove(p.number)
		}
	}()
	if err := b.pack(p, s); err != nil {
		return err
	}
	env := s.sup.o.environ(os.Environ(), p)
	p.started = time.Now()
	argv := nodeipc.Inspected(p.spec.Command, p.Slot)
	if p.inherit != nil { // LISTEN_PID is the number of the process, which is known only once it is there
		path, argv = "/bin/sh", append([]string{"sh", "-c", `export LISTEN_PID=$$; exec "$@"`, "sh"}, argv...)
		if p.socket, err = unix.FcntlInt(uintptr(number(p.inherit)), unix.F_DUPFD_CLOEXEC, 0); err != nil {
			return fmt.Errorf("keep the worker's socket: %w", err)
		}
	}
	start := keeper.Start{Name: keptAs(p.ID), Path: path, Argv: argv, Env: append(env, b.env...), Dir: p.spec.Dir,
		OpenFiles: p.spec.Account.Limits.OpenFiles, Inherit: len(b.theirs), Cgroup: b.cgroup >= 0}
	if p.account != nil {
		start.User = &p.account.Account
	}
	if start.Meta, err = p.record().encode(p.notes.getWaits()); err != nil {
		return err
	}
	p.PID, err = s.sup.o.Keeper.Start(start, b.all())
	if err != nil {
		return err
	}
	s.sup.wg.Go(func() { p.watch(s) })
	return nil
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

func (p *process) closeSide() {
	if p.Channel != nil {
		p.Channel.Close()
	}
	if p.notify != nil {
		p.notify.conn.Close()
	}
	if p.inherit != nil { // it never began
		p.inherit.Close()
	}
}

// keptAs is the name under which the keeper keeps what belongs to a worker.
func keptAs(worker string) string { return keptWorkers + worker }

const keptWorkers = "worker/"
