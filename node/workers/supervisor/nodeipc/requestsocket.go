package nodeipc

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// requestFDVariable passes the request socket to the preload (meshnode's script inside the worker), which then unsets it.
const requestFDVariable = "MESHNODE_DESK"

// listenTimeoutSeconds is how long a program waits for the response to a listen request before it binds the port itself.
const listenTimeoutSeconds = 5

// NewRequestSocket creates the socket pair ("desk") for the listen requests of a standalone (non-cluster) program. They are synchronous,
// because plain Node.js has bound the port when listen returns. After a node restart the program reconnects as its child processes do.
func NewRequestSocket() (nodeEnd *net.UnixConn, workerEnd *os.File, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("create the socket for a program's listen requests: %w", err)
	}
	workerEnd = os.NewFile(uintptr(fds[1]), "desk")
	err = unix.SetsockoptTimeval(fds[1], unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: listenTimeoutSeconds})
	if err == nil {
		nodeEnd, err = unixConn(os.NewFile(uintptr(fds[0]), "desk"))
	}
	if err != nil {
		workerEnd.Close()
		return nil, nil, fmt.Errorf("create the socket for a program's listen requests: %w", err)
	}
	return nodeEnd, workerEnd, nil
}

// StandaloneEnviron returns the variables that make Node.js use fd for IPC without becoming a cluster worker.
func StandaloneEnviron(fd, requestFD int) []string {
	return append(inherits(fd), channelVariable+"=program", requestFDVariable+"="+strconv.Itoa(requestFD))
}

// SetRequestSocket gives f, the worker's set of channels, ownership of the request socket (f.desk). Call it before Run.
func (f *Family) SetRequestSocket(conn *net.UnixConn) { f.desk = conn }

func (f *Family) serveRequestSocket() {
	defer f.desk.Close() // later requests fail at once instead of timing out
	buf := make([]byte, maxMessage)
	for {
		n, err := f.desk.Read(buf)
		if err != nil || n == 0 {
			return
		}
		var m inbound
		if json.Unmarshal(buf[:n], &m) != nil || m.Act != "queryServer" {
			continue // the program continues without a response
		}
		q := m.query()
		// The worker can accept from its own socket, and is a standalone program.
		q.Own, q.Program = true, true
		reply, listener := f.root.buildListenReply(m, q)
		raw, err := json.Marshal(reply)
		if err == nil {
			_, err = f.desk.Write(raw)
		}
		if listener != nil {
			_ = f.root.sendListener(reply.Key, listener) // on failure, connections are passed one by one
		}
		if err != nil {
			return
		}
	}
}

// sendListener gives an already listening server its own socket to accept from, and closes the node's copy.
func (c *Channel) sendListener(key string, socket *os.File) error {
	defer socket.Close()
	return c.sendWithSocket(owned{Cmd: cmdHandle, Type: "net.Native", Msg: ownedKey{Cmd: cmdPreload, Act: "own", Key: key}}, socket)
}

func (f *Family) closeRequestSocket() {
	if f.desk != nil {
		f.desk.Close()
	}
}
