package lab

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"time"

	"meshnode/e2e/lab/wire"
)

// AddClientIP adds a source address for DialAs to the client's namespace, and gives all hosts a route to it.
func (l *Lab) AddClientIP(addr string) {
	l.t.Helper()
	if l.fabric == nil {
		l.t.Skip("needs network namespaces")
	}
	l.ip("-n", l.fabric.place(), "addr", "add", addr+"/32", "dev", "lo")
	for _, h := range l.hosts {
		l.ip("-n", h.ns, "route", "replace", addr, "via", l.address(clientNumber))
	}
}

// DialAs opens a TCP connection to h from one of the client's addresses. If from is a loopback address, it dials on h itself.
func (l *Lab) DialAs(ctx context.Context, from string, h *Host, port string) (net.Conn, error) {
	ns, to := l.fabric.place(), h.IP
	if net.ParseIP(from).IsLoopback() {
		ns, to = h.ns, from
	}
	d := net.Dialer{Timeout: 5 * time.Second, LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	var c net.Conn
	err := wire.Inside(ns, func() (err error) {
		c, err = d.DialContext(ctx, "tcp", net.JoinHostPort(to, port))
		return err
	})
	return c, err
}

// AddHostsEntry adds a line to the host's /etc/hosts.
func (h *Host) AddHostsEntry(addr, name string) {
	h.lab.t.Helper()
	f, err := os.OpenFile(filepath.Join("/etc/netns", h.ns, "hosts"), os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteString(addr + " " + name + "\n")
	}
	if err != nil {
		h.lab.t.Fatal(err)
	}
	_ = f.Close()
}
