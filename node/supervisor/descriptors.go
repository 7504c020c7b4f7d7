package supervisor

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"meshnode/node/logs"
	"meshnode/node/supervisor/nodeipc"
)

// descriptors are those that a process inherits, and those that the keeper holds for the next node.
type descriptors struct {
	theirs   []*os.File // standard input, output, error, and what comes after
	cgroup   int        // folder of its cgroup; -1 = none
	kept     []int      // our ends: output, errors, notify socket, and the IPC channel if there is one
	env      []string
	listener *os.File // in mode socket
}

// pack makes the pipes, sockets and channels between the node and the process.
func (b *descriptors) pack(p *workerProcess) error {
	var err error
	if b.cgroup, err = p.sup.groups.Make(p.number, p.spec.Account.Limits); err != nil {
		return err
	}
	input, err := silentInput()
	if err != nil {
		return fmt.Errorf("open the worker's standard input: %w", err)
	}
	b.theirs = append(b.theirs, input)
	if err := b.packOutput(p); err != nil {
		return err
	}
	for _, pipe := range b.theirs {
		if p.User != nil {
			_ = pipe.Chown(int(p.User.UID), -1) // it is only needed for opening /dev/stdout
		}
	}
	if p.notify, err = newNotifier(p.run, p.User.Number()); err != nil {
		return err
	}
	b.kept, b.env = append(b.kept, number(p.notify.conn)), append(b.env, "NOTIFY_SOCKET="+p.notify.addr)
	if b.listener != nil {
		b.theirs = append(b.theirs, b.listener)
		b.env = append(b.env, "LISTEN_FDS=1", "LISTEN_FDNAMES="+p.App)
	}
	if p.spec.Mode == ModeCluster {
		return b.packChannel(p)
	}
	return nil
}

// silentInput is a pipe on which nothing comes and that never ends: programs take the end of their input for a reason to leave. It is open
// both ways, so the worker holds the other end itself, whatever becomes of this process.
func silentInput() (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	defer w.Close()
	// Not by the os package, which would make it non-blocking for the worker too.
	fd, err := unix.Open("/proc/self/fd/"+strconv.Itoa(number(r)), unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "input"), nil
}

// packOutput makes the pipes of standard output and error.
func (b *descriptors) packOutput(p *workerProcess) error {
	out, theirOut, err := logs.Pipe()
	if err != nil {
		return err
	}
	b.theirs = append(b.theirs, theirOut)
	errs, theirErr, err := logs.Pipe()
	if err != nil {
		out.Close()
		return err
	}
	b.theirs, b.kept = append(b.theirs, theirErr), append(b.kept, number(out), number(errs))
	p.openLogs(out, errs, [2][]byte{})
	return nil
}

// packChannel makes what the worker's Node.js processes are spoken to by.
func (b *descriptors) packChannel(p *workerProcess) error {
	var ours, desk *net.UnixConn
	if inherits(p.spec.Command) {
		mine, inherited, err := nodeipc.Pair()
		if err != nil {
			return err
		}
		ours = mine
		b.theirs, b.kept = append(b.theirs, inherited), append(b.kept, number(ours))
		if !p.spec.Account.Fork || !p.sup.o.preloads(p) { // without the script a program of its own would have its port past us
			b.env = append(b.env, nodeipc.Environ(ipcFD, p.number)...)
		} else if desk, err = b.packDesk(); err != nil {
			ours.Close()
			return err
		}
	}
	dir := p.sup.runDir()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		p.slot.log.Warn("processes that the app starts bind their own ports", "err", err)
	}
	var err error
	if p.Channel, err = nodeipc.NewFamily(ours, dir, strconv.Itoa(p.number), p.User.Number(), handler{p}); err != nil {
		p.slot.log.Warn("processes that the app starts bind their own ports", "err", err)
	}
	if desk != nil {
		p.Channel.Ask(desk)
	}
	b.env = append(b.env, p.Channel.Environ()...)
	return nil
}

// packDesk makes what a program of its own asks over while it waits.
func (b *descriptors) packDesk() (*net.UnixConn, error) {
	desk, inherited, err := nodeipc.Desk()
	if err != nil {
		return nil, err
	}
	b.theirs = append(b.theirs, inherited)
	b.env = append(b.env, nodeipc.EnvironProgram(ipcFD, ipcFD+1)...)
	return desk, nil
}

// all are the descriptors as the keeper wants them.
func (b *descriptors) all() []int {
	var out []int
	for _, f := range b.theirs {
		out = append(out, number(f))
	}
	if b.cgroup >= 0 {
		out = append(out, b.cgroup)
	}
	return append(out, b.kept...)
}

// close closes what is the process's own.
func (b *descriptors) close() {
	for _, f := range b.theirs {
		f.Close()
	}
	if b.listener != nil { // also if it was not packed
		b.listener.Close()
	}
	if b.cgroup >= 0 {
		unix.Close(b.cgroup)
	}
}

// number is the descriptor of an open file or socket, without Go's side effects: File.Fd would make it blocking.
func number(c syscall.Conn) int {
	out := -1
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { out = int(fd) })
	}
	return out
}
