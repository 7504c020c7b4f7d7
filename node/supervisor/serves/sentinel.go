package serves

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"meshnode/store/spec"

	"github.com/gomodule/redigo/redis"
)

// sentinelTimeout does not follow health.timeout: it decides how soon a primary that is cut off stops confirming writes.
const sentinelTimeout = 700 * time.Millisecond

// sentinelError is the verdict of the Sentinels. It stands even if a silent one has used up the check's time.
type sentinelError struct{ error }

func (e sentinelError) Unwrap() error { return e.error }

// sentinels are all Sentinels that watch one primary.
type sentinels struct {
	name  string
	addrs []string
	links []link[redisSession]
}

// vote is what one Sentinel says.
type vote struct {
	err     error
	silent  bool   // it is out of reach, so it may be running and promoting a replica
	epoch   uint64 // grows with each failover
	primary string
	mine    bool // primary is the instance that is checked
}

func newSentinels(name string, hosts []string, getenv func(string) string) *sentinels {
	s := &sentinels{name: name}
	user, password := getenv("SENTINEL_USER"), cmp.Or(getenv("SENTINEL_AUTH"), getenv("REDISCLI_AUTH"))
	for _, addr := range hosts {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			addr = net.JoinHostPort(addr, "26379")
		}
		s.addrs = append(s.addrs, addr)
		s.links = append(s.links, link[redisSession]{connect: func(ctx context.Context) (redisSession, error) {
			return connectRedis(ctx, addr, user, password)
		}})
	}
	return s
}

// check asks all Sentinels whether the Redis at addr is the primary.
func (s *sentinels) check(ctx context.Context, addr string, instance answer) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sentinelTimeout)
	defer cancel()
	votes := make([]vote, len(s.links))
	var asking sync.WaitGroup
	for i := range s.links {
		asking.Go(func() {
			_, err := s.links[i].use(ctx, func(sentinel redisSession) (err error) {
				votes[i], err = s.ask(ctx, sentinel.conn, addr, instance)
				return err
			})
			if err != nil {
				votes[i] = vote{err: fmt.Errorf("%s: %w", s.addrs[i], err), silent: !IsAbsent(err) && !errors.As(err, new(redis.Error))}
			}
		})
	}
	asking.Wait()
	if err := countVotes(votes); err != nil {
		return sentinelError{err}
	}
	return nil
}

func (s *sentinels) ask(ctx context.Context, conn redis.Conn, addr string, instance answer) (vote, error) {
	state, err := redis.StringMap(redis.DoContext(conn, ctx, "SENTINEL", "MASTER", s.name))
	if err != nil {
		return vote{}, err
	}
	// Until a failover has ended, only this command names the promoted replica. It comes second, so that it is not older than the epoch.
	named, err := redis.Strings(redis.DoContext(conn, ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", s.name))
	if err != nil || len(named) != 2 {
		return vote{}, cmp.Or(err, errors.New("it names no primary"))
	}
	v := vote{primary: net.JoinHostPort(named[0], named[1])}
	if v.epoch, err = strconv.ParseUint(state["config-epoch"], 10, 64); err != nil {
		return vote{}, err
	}
	// The run ID works through NAT, but a Sentinel learns that of a restarted Redis only with its next INFO.
	v.mine = state["ip"] == named[0] && state["port"] == named[1] && instance.runID != "" && state["runid"] == instance.runID
	if !v.mine && named[1] == instance.port {
		v.mine, err = isSameHost(ctx, named[0], addr)
	}
	return v, err
}

// isSameHost reports whether a name or IP address belongs to the machine that addr leads to.
func isSameHost(ctx context.Context, name, addr string) (bool, error) {
	host, _, _ := net.SplitHostPort(addr)
	named, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	if err != nil {
		return false, err
	}
	own, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(own, netip.Addr.IsLoopback) {
		networks, err := net.InterfaceAddrs()
		if err != nil {
			return false, err
		}
		for _, network := range networks {
			if prefix, err := netip.ParsePrefix(network.String()); err == nil {
				own = append(own, prefix.Addr())
			}
		}
	}
	return slices.ContainsFunc(named, func(a netip.Addr) bool {
		return a.IsLoopback() && own[0].IsLoopback() || slices.ContainsFunc(own, func(b netip.Addr) bool { return a.Unmap() == b.Unmap() })
	}), nil
}

// countVotes decides by the newest failover that any Sentinel knows. A failover needs a majority, so a majority must have answered.
func countVotes(votes []vote) error {
	var newest uint64
	var failure error
	answered, silent, majority := 0, 0, len(votes)/2+1
	for _, v := range votes {
		newest, failure = max(newest, v.epoch), cmp.Or(failure, v.err)
		if v.err == nil {
			answered++
		} else if v.silent {
			silent++
		}
	}
	balance, other := 0, ""
	for _, v := range votes {
		switch {
		case v.err != nil || v.epoch < newest:
		case v.mine:
			balance++
		default:
			balance, other = balance-1, v.primary
		}
	}
	switch {
	case answered > 0 && balance <= 0:
		return fmt.Errorf("the Sentinels name %s as the primary", other)
	case answered >= majority:
		return nil
	case silent >= majority:
		return fmt.Errorf("%w from %d of %d Sentinels", ErrCutOff, silent, len(votes))
	}
	return WithCause(spec.StandbyNoSentinels,
		fmt.Errorf("%w from %d of %d Sentinels: %s", errNoAnswer, len(votes)-answered, len(votes), firstLine([]byte(failure.Error()))))
}

func (s *sentinels) close() {
	for i := range s.links {
		s.links[i].close()
	}
}
