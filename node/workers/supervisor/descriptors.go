package supervisor

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"meshnode/node/workers/logs"
	"meshnode/node/workers/supervisor/nodeipc"
)

// descriptors collects the file descriptors for a new worker. The keeper (the parent process of node and workers) passes some to the
// worker, and holds the node's ends so that they survive a node restart.
type descriptors struct {
	inherited []*os.File // stdin, stdout, stderr, then any others
	cgroup    int        // cgroup directory; -1 = none
	kept      []int      // the node's ends: stdout, stderr, notify socket, optional IPC channel
	env       []string
	listener  *os.File // the listening socket to inherit; only in ModeSocket
}

func (d *descriptors) openAll(p *workerProcess) error {
	var err error
	if p.spec.Account.IsPreview {
		if err := p.sup.groups.ReserveForPreview(p.number, "/"); err != nil {
			return fmt.Errorf("make the control group of previews: %w", err)
		}
	}
	if d.cgroup, err = p.sup.groups.Make(p.number, p.spec.Account.Limits); err != nil {
		return err
	}
	input, err := openIdleStdin()
	if err != nil {
		return fmt.Errorf("open the worker's standard input: %w", err)
	}
	d.inherited = append(d.inherited, input)
	if err := d.openOutputPipes(p); err != nil {
		return err
	}
	for _, pipe := range d.inherited {
		if p.User != nil {
			_ = pipe.Chown(int(p.User.UID), -1) // only needed for opening /dev/stdout
		}
	}
	if p.notify, err = newNotifier(p.marker, p.User.ID()); err != nil {
		return err
	}
	d.kept, d.env = append(d.kept, rawFD(p.notify.conn)), append(d.env, "NOTIFY_SOCKET="+p.notify.addr)
	if d.listener != nil {
		d.inherited = append(d.inherited, d.listener)
		d.env = append(d.env, "LISTEN_FDS=1", "LISTEN_FDNAMES="+p.App)
	}
	if p.spec.Mode == ModeCluster {
		return d.openIPCChannel(p)
	}
	return nil
}

// openIdleStdin returns a pipe that never delivers data or EOF, because some programs exit at the end of their input. It is opened
// read-write, so the worker itself holds the write end even after the node exits.
func openIdleStdin() (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	defer w.Close()
	// os.OpenFile would make the pipe non-blocking for the worker too.
	fd, err := unix.Open("/proc/self/fd/"+strconv.Itoa(rawFD(r)), unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "input"), nil
}

func (d *descriptors) openOutputPipes(p *workerProcess) error {
	out, workerOut, err := logs.Pipe()
	if err != nil {
		return err
	}
	d.inherited = append(d.inherited, workerOut)
	errs, workerErr, err := logs.Pipe()
	if err != nil {
		out.Close()
		return err
	}
	d.inherited, d.kept = append(d.inherited, workerErr), append(d.kept, rawFD(out), rawFD(errs))
	p.openLogs(out, errs, [2][]byte{})
	return nil
}

// openIPCChannel sets up IPC with a Node.js worker. If the command is Node.js itself, it inherits a channel; processes behind a launcher
// like npm connect to a Unix socket instead. A nodeipc.Family combines all channels of one worker.
func (d *descriptors) openIPCChannel(p *workerProcess) error {
	var nodeEnd, requests *net.UnixConn
	if inherits(p.spec.Command) {
		conn, inherited, err := nodeipc.Pair()
		if err != nil {
			return err
		}
		nodeEnd = conn
		d.inherited, d.kept = append(d.inherited, inherited), append(d.kept, rawFD(nodeEnd))
		if !p.spec.Account.Fork || !p.sup.o.preloads(p) { // fork mode needs meshnode's preload script to intercept listen calls
			d.env = append(d.env, nodeipc.Environ(ipcFD, p.number)...)
		} else if requests, err = d.openRequestSocket(); err != nil {
			nodeEnd.Close()
			return err
		}
	}
	dir := p.sup.runDir()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		p.slot.log.Warn("processes that the app starts bind their own ports", "err", err)
	}
	var err error
	if p.Channel, err = nodeipc.NewFamily(nodeEnd, dir, strconv.Itoa(p.number), p.User.ID(), ipcHandler{p}); err != nil {
		p.slot.log.Warn("processes that the app starts bind their own ports", "err", err)
	}
	if requests != nil {
		p.Channel.SetRequestSocket(requests)
	}
	d.env = append(d.env, p.Channel.Environ()...)
	return nil
}

// openRequestSocket creates the socket for the synchronous listen requests of a fork-mode (non-cluster) Node.js worker.
func (d *descriptors) openRequestSocket() (*net.UnixConn, error) {
	requests, inherited, err := nodeipc.NewRequestSocket()
	if err != nil {
		return nil, err
	}
	d.inherited = append(d.inherited, inherited)
	d.env = append(d.env, nodeipc.StandaloneEnviron(ipcFD, ipcFD+1)...)
	return requests, nil
}

// listFDs returns the descriptors in the order that the keeper expects.
func (d *descriptors) listFDs() []int {
	var out []int
	for _, f := range d.inherited {
		out = append(out, rawFD(f))
	}
	if d.cgroup >= 0 {
		out = append(out, d.cgroup)
	}
	return append(out, d.kept...)
}

func (d *descriptors) close() {
	for _, f := range d.inherited {
		f.Close()
	}
	if d.listener != nil { // may not be in d.inherited yet
		d.listener.Close()
	}
	if d.cgroup >= 0 {
		unix.Close(d.cgroup)
	}
}

// rawFD returns the descriptor of c. Unlike File.Fd, it does not switch the file to blocking mode.
func rawFD(c syscall.Conn) int {
	out := -1
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { out = int(fd) })
	}
	return out
}
