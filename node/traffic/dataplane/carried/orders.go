package carried

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

const (
	socketPrefix = "former-"
	// orderTimeout is how long a process waits for another one that does not answer.
	orderTimeout = time.Second
	maxMessage   = 16 << 20
)

func socketPath(folder string) string {
	return filepath.Join(folder, "run", socketPrefix+strconv.Itoa(os.Getpid()))
}

// Listen opens the socket on which this process takes the orders of its successors.
func Listen(folder string) (net.Listener, error) {
	l, err := listenPrivate(socketPath(folder))
	if err != nil {
		return nil, fmt.Errorf("listen for a successor's orders: %w", err)
	}
	return l, nil
}

func listenPrivate(path string) (net.Listener, error) {
	_ = os.Remove(path) // of a killed process; Listen reports one that is still in the way
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	err = os.Chmod(path, 0o600)
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// Serve carries out orders, one after the other, until l is closed.
func Serve[Order, Reply any](l net.Listener, carryOut func(Order) Reply) {
	acceptAll(l, func(conn net.Conn) {
		_ = conn.SetDeadline(time.Now().Add(orderTimeout))
		var order Order
		if json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&order) == nil {
			_ = json.NewEncoder(conn).Encode(carryOut(order)) //nolint:errchkjson // Tell has not waited for it
		}
		conn.Close()
	})
}

// acceptAll returns when l is closed.
func acceptAll(l net.Listener, handle func(net.Conn)) {
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // no descriptor is free
			time.Sleep(orderTimeout / 10)
			continue
		}
		handle(conn)
	}
}

// Tell gives an order to all previous processes, and does not wait for them.
func Tell(folder string, order any) {
	for _, conn := range send(folder, order) {
		conn.Close()
	}
}

// Ask gives an order to all previous processes, and returns the replies of those that answer.
func Ask[Reply any](folder string, order any) (replies []Reply) {
	for _, conn := range send(folder, order) {
		var reply Reply
		if json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&reply) == nil {
			replies = append(replies, reply)
		}
		conn.Close()
	}
	return replies
}

// send removes the sockets of killed processes.
func send(folder string, order any) (conns []net.Conn) {
	for _, path := range listFiles(folder, socketPrefix) {
		if path == socketPath(folder) {
			continue
		}
		conn, err := net.DialTimeout("unix", path, orderTimeout)
		if errors.Is(err, syscall.ECONNREFUSED) {
			_ = os.Remove(path)
		}
		if err != nil {
			continue
		}
		_ = conn.SetDeadline(time.Now().Add(orderTimeout))
		_ = json.NewEncoder(conn).Encode(order) //nolint:errchkjson // a process that has just ended needs no order
		conns = append(conns, conn)
	}
	return conns
}
