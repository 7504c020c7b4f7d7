package system

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"sync"
)

// HeldPorts keeps ports open for connectivity tests, until the node or a database needs them.
type HeldPorts struct {
	mu      sync.Mutex
	sockets []io.Closer
}

// Add keeps the sockets until Close.
func (l *HeldPorts) Add(sockets ...io.Closer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sockets = append(l.sockets, sockets...)
}

// Close frees the ports. On a nil HeldPorts it is a no-op.
func (l *HeldPorts) Close() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sockets {
		s.Close()
	}
}

// ListenTCP listens without MPTCP.
func ListenTCP(ctx context.Context, addr string) (net.Listener, error) {
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	return config.Listen(ctx, "tcp", addr)
}

var (
	portOwnerPattern   = regexp.MustCompile(`"([^"]+)",pid=(\d+)`)
	systemdUnitPattern = regexp.MustCompile(`(?m)/system\.slice/([\w@.-]+)\.service$`)
)

// DescribePortOwner says which program holds a port, and how to stop it.
func (r Runner) DescribePortOwner(ctx context.Context, port string) string {
	sockets, _ := r.Run(ctx, "ss", "-Hltunp", "sport = :"+port) // on failure, the owner is reported as unknown
	owner := portOwnerPattern.FindStringSubmatch(sockets)
	if owner == nil {
		return "another program holds port " + port + "; stop it"
	}
	cgroups, _ := os.ReadFile("/proc/" + owner[2] + "/cgroup")
	if unit := systemdUnitPattern.FindSubmatch(cgroups); unit != nil && strings.HasPrefix(string(unit[1]), owner[1]) {
		return fmt.Sprintf("%s holds port %s; to stop it, run there: systemctl disable --now %s", owner[1], port, unit[1])
	}
	return fmt.Sprintf("%s (process %s) holds port %s; stop it", owner[1], owner[2], port)
}
