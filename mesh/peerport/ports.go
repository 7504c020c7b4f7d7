package peerport

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Each stream to a peer needs a port of its own here, and Linux chooses among 28,232 by default. When those are used up, a dial binds one
// of the others. The lower ones are left to the programs that listen there.
const (
	firstSparePort, lastPort = 10_000, 65_535
	// spareAttempts bounds the search of one dial.
	spareAttempts = 256
	// shortageMemory is how long the kernel is not asked again, because it searches its whole range before it refuses.
	shortageMemory = time.Second
)

// portRange includes both ends.
type portRange struct{ first, last int }

// sparePorts remembers to which peers the kernel has no ports left.
type sparePorts struct {
	mu       sync.Mutex // guards all below
	shortOf  map[string]time.Time
	excluded []portRange // the kernel's own and the reserved ones
}

// dialTCP fails with EADDRNOTAVAIL if it finds no port.
func (s *sparePorts) dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive()}
	d.SetMultipathTCP(false)
	excluded, isShort := s.findShortage(addr)
	if !isShort {
		conn, err := d.DialContext(ctx, "tcp", addr)
		if !errors.Is(err, syscall.EADDRNOTAVAIL) {
			return conn, err
		}
		excluded = s.noteShortage(addr)
	}
	// With SO_REUSEADDR, streams to other peers may have the same port, and a program may still listen on it.
	d.Control = func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { _ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) })
	}
	for range spareAttempts {
		port := firstSparePort + rand.N(lastPort-firstSparePort+1)
		if containsPort(excluded, port) {
			continue
		}
		d.LocalAddr = &net.TCPAddr{Port: port}
		conn, err := d.DialContext(ctx, "tcp", addr)
		if !errors.Is(err, syscall.EADDRNOTAVAIL) && !errors.Is(err, syscall.EADDRINUSE) {
			return conn, err
		}
	}
	return nil, os.NewSyscallError("connect", syscall.EADDRNOTAVAIL)
}

func (s *sparePorts) findShortage(addr string) (excluded []portRange, isShort bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for peer, at := range s.shortOf {
		if time.Since(at) >= shortageMemory {
			delete(s.shortOf, peer)
		}
	}
	_, isShort = s.shortOf[addr]
	return s.excluded, isShort
}

func (s *sparePorts) noteShortage(addr string) (excluded []portRange) {
	// Without these files the only loss is that more attempts fail.
	own, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	reserved, _ := os.ReadFile("/proc/sys/net/ipv4/ip_local_reserved_ports")
	excluded = parsePortRanges(strings.Join(strings.Fields(string(own)), "-") + "," + string(reserved))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shortOf == nil {
		s.shortOf = make(map[string]time.Time)
	}
	s.shortOf[addr], s.excluded = time.Now(), excluded
	return excluded
}

// parsePortRanges reads a list such as "8080,9000-9010", and skips what is none.
func parsePortRanges(list string) (ranges []portRange) {
	for item := range strings.SplitSeq(strings.TrimSpace(list), ",") {
		from, to, isRange := strings.Cut(item, "-")
		if !isRange {
			to = from
		}
		first, firstErr := strconv.Atoi(from)
		last, lastErr := strconv.Atoi(to)
		if firstErr == nil && lastErr == nil {
			ranges = append(ranges, portRange{first, last})
		}
	}
	return ranges
}

func containsPort(ranges []portRange, port int) bool {
	for _, r := range ranges {
		if r.first <= port && port <= r.last {
			return true
		}
	}
	return false
}
