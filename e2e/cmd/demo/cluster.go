package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	firstServers = 3
	sitePort     = 3000
	peerPort     = 7946

	stopTimeout = 20 * time.Second // for the nodes to end before they are killed
)

// cluster is the demo's servers. It is not safe for concurrent use.
type cluster struct {
	bin     string     // the program meshnode
	dir     string     // the demo's folder
	first   netip.Addr // of s1
	key     string
	servers []*server
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

// start starts the first servers, and waits until they all vote.
func (c *cluster) start(ctx context.Context) error {
	key, err := exec.CommandContext(ctx, c.bin, "keygen").Output()
	if err != nil {
		return fmt.Errorf("make a cluster key: %w", err)
	}
	c.key = strings.TrimSpace(string(key))
	for range firstServers {
		s, err := c.addServer()
		if err != nil {
			return err
		}
		if err := s.start(); err != nil {
			return err
		}
	}
	for _, s := range c.servers {
		if err := c.awaitVote(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// addServer prepares a server on the next address.
func (c *cluster) addServer() (*server, error) {
	addr := c.first
	for range c.servers {
		addr = addr.Next()
	}
	for _, port := range []uint16{peerPort, sitePort} {
		if err := checkFree(netip.AddrPortFrom(addr, port)); err != nil {
			return nil, err
		}
	}
	name := fmt.Sprint("s", len(c.servers)+1)
	s := &server{name: name, bin: c.bin, logPath: c.path(name + ".log"), env: append(cleanEnviron(), "MESHNODE_KEY="+c.key)}
	s.args = []string{
		"-join", netip.AddrPortFrom(c.first, peerPort).String(),
		"-node", name,
		"-bind", netip.AddrPortFrom(addr, peerPort).String(),
		"-app-bind", addr.String(),
		"-data-dir", c.path(name),
		"-http", "off",
	}
	c.servers = append(c.servers, s)
	return s, nil
}

func checkFree(addr netip.AddrPort) error {
	listener, err := net.Listen("tcp", addr.String())
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%s is in use by another program; stop that one, or choose other addresses: bin/demo -first 127.0.5.1", addr)
	}
	if err != nil {
		return err
	}
	return listener.Close()
}

// cleanEnviron returns the environment without the user's own settings for meshnode.
func cleanEnviron() []string {
	return slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "MESHNODE_") })
}

func (c *cluster) findServer(name string) (*server, error) {
	for _, s := range c.servers {
		if s.name == name {
			return s, nil
		}
	}
	return nil, fmt.Errorf("there is no server %q, only s1 to s%d", name, len(c.servers))
}

func (c *cluster) runningServers() []*server {
	return slices.DeleteFunc(slices.Clone(c.servers), func(s *server) bool { return !s.isRunning() })
}

// output runs a command of meshnode on the first running server.
func (c *cluster) output(ctx context.Context, verb string, args ...string) ([]byte, error) {
	running := c.runningServers()
	if len(running) == 0 {
		return nil, errors.New("no server is running")
	}
	cmd := exec.CommandContext(ctx, c.bin, append([]string{verb, "-data-dir", c.path(running[0].name)}, args...)...)
	cmd.Env = cleanEnviron()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	text, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("meshnode %s: %w: %s", verb, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return text, nil
}

// stop ends all servers at once. The error names those that had to be killed.
func (c *cluster) stop() error {
	running := c.runningServers()
	for _, s := range running {
		_ = s.process.Signal(syscall.SIGTERM) // it may have just ended
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	var errs []error
	for _, s := range running {
		select {
		case <-s.exited:
		case <-ctx.Done():
		}
		if s.isRunning() {
			s.kill()
			errs = append(errs, fmt.Errorf("%s was killed after %s; its log ends:\n%s", s.name, stopTimeout, s.lastLogLines()))
		}
	}
	return errors.Join(errs...)
}
