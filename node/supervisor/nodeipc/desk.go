package nodeipc

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// deskVariable names the descriptor over which a program of its own asks; the preload removes it.
const deskVariable = "MESHNODE_DESK"

// deskPatience is how long a program waits for the answer to a listen call before it binds its port by itself, in seconds.
const deskPatience = 5

// Desk makes the two ends over which the started process asks while it waits: ours, and the one to be inherited. Plain Node has bound a port when
// listen returns, and only what is read at once can do the same. It ends with this run of the node; then the process asks as those below it do.
func Desk() (ours *net.UnixConn, theirs *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("make the socket for a program's questions: %w", err)
	}
	theirs = os.NewFile(uintptr(fds[1]), "desk")
	err = unix.SetsockoptTimeval(fds[1], unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: deskPatience})
	if err == nil {
		ours, err = unixConn(os.NewFile(uintptr(fds[0]), "desk"))
	}
	if err != nil {
		theirs.Close()
		return nil, nil, fmt.Errorf("make the socket for a program's questions: %w", err)
	}
	return ours, theirs, nil
}

// EnvironProgram is what makes Node take descriptor fd for its IPC channel, and no worker of a cluster of itself; the preload asks over desk.
func EnvironProgram(fd, desk int) []string {
	return append(inherits(fd), channelVariable+"=program", deskVariable+"="+strconv.Itoa(desk))
}

// Ask has the started process ask over conn, which the Family owns from now on. Call it before Run.
func (f *Family) Ask(conn *net.UnixConn) { f.desk = conn }

// attend answers what the started process asks while it waits.
func (f *Family) attend() {
	defer f.desk.Close() // who asks later is to have no answer at once, instead of waiting for one
	buf := make([]byte, maxMessage)
	for {
		n, err := f.desk.Read(buf)
		if err != nil || n == 0 {
			return
		}
		var m inbound
		if json.Unmarshal(buf[:n], &m) != nil || m.Act != "queryServer" {
			continue // the program goes on without an answer
		}
		q := m.query()
		q.Own, q.Program = true, true
		answer, own := f.root.answer(m, q)
		raw, err := json.Marshal(answer)
		if err == nil {
			_, err = f.desk.Write(raw)
		}
		if own != nil {
			_ = f.root.pass(answer.Key, own) // without it the worker is given its connections one by one
		}
		if err != nil {
			return
		}
	}
}

// pass gives a program a listening socket of its own, for a server that listens already.
func (c *Channel) pass(key string, socket *os.File) error {
	defer socket.Close()
	return c.handOver(owned{Cmd: cmdHandle, Type: "net.Native", Msg: ownedKey{Cmd: cmdPreload, Act: "own", Key: key}}, socket)
}

func (f *Family) closeDesk() {
	if f.desk != nil {
		f.desk.Close()
	}
}
