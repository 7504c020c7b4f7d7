package join

import (
	"context"
	"net/netip"
	"os"
	"strings"
	"sync"

	"github.com/gofrs/flock"

	"meshnode/mesh/peerport"
	"meshnode/node/portable/config"
)

// Seed is a join address of another server.
type Seed struct {
	Addr     string   // Addr is the address as it was given, with its port.
	Resolved []string // Resolved lists the "ip:port" results for Addr.
	Err      error    // Err is the lookup error, if any.
}

// ResolveSeeds resolves the join addresses concurrently, within ctx, and omits any that ownForms identifies as this server's own.
func ResolveSeeds(ctx context.Context, s config.Settings) []Seed {
	all := make([]Seed, len(s.Join))
	var wg sync.WaitGroup
	for i, addr := range s.Join {
		wg.Go(func() {
			resolved, err := lookUp(ctx, addr)
			all[i] = Seed{Addr: addr, Resolved: resolved, Err: err}
		})
	}
	wg.Wait()
	var out []Seed
	for _, seed := range all {
		if !ownForms(seed.Addr, seed.Resolved, s) {
			out = append(out, seed)
		}
	}
	return out
}

// FindClusterKey returns the key that a node would start with, or nil with -insecure. It returns ErrNoKey rather than obtain a new key.
func FindClusterKey(s config.Settings) (*peerport.Key, error) {
	key, _, err := (&Folder{Dir: s.DataDir}).clusterKey(s, false)
	return key, err
}

// FindAdvertisedAddr returns the address that a node would advertise if its peer port listened on bound.
func FindAdvertisedAddr(s config.Settings, bound netip.AddrPort) (string, error) {
	c, err := (&Folder{Dir: s.DataDir}).chooseAddress(s, bound, false) // as a non-member: never picks an address that is gone
	return c.addr.String(), err
}

// LockHolderPID returns the PID that has locked the data folder, or "" if there is none or it is unknown. It creates no folder.
func LockHolderPID(dir string) string {
	f := &Folder{Dir: dir}
	l := flock.New(f.Path(lockFile), flock.SetFlag(os.O_RDONLY))
	defer l.Close()
	if free, err := l.TryRLock(); free || err != nil { // a node that starts during this check retries its lock
		return ""
	}
	holder, _ := os.ReadFile(f.Path(lockFile))
	return strings.TrimSpace(string(holder))
}
