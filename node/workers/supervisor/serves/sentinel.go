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
	"strings"
	"sync"
	"time"

	"meshnode/node/portable/config/certfile"
	"meshnode/store/spec"

	"github.com/gomodule/redigo/redis"
)

// sentinelTimeout is independent of health.timeout, because it decides how soon a partitioned primary stops confirming writes.
const sentinelTimeout = 700 * time.Millisecond

// maxSilence is for how long a Sentinel of "db replicate" may lack an answer from the primary, which it asks each second.
const maxSilence = 1500 * time.Millisecond

// slowAnswer is far more than an instance takes that is not blocked.
const slowAnswer = 250 * time.Millisecond

// sentinelError is the Sentinels' verdict. It stays valid even if an unreachable Sentinel made the check exceed its timeout.
type sentinelError struct{ error }

func (e sentinelError) Unwrap() error { return e.error }

// sentinelGroup queries the Redis Sentinels that monitor one primary.
type sentinelGroup struct {
	name     string
	addrs    []string
	sessions []sessionCache[redisSession]
	cutOffAt time.Time
}

// vote is one Sentinel's view of which instance is the primary.
type vote struct {
	err       error
	noContact bool   // unreachable: it may still be running and promoting a replica
	epoch     uint64 // grows with each failover
	primary   string
	isSelf    bool // primary is the instance being checked
	misses    bool // the Sentinel gets no answer from that instance, and so may replace it
	replaces  bool // it has begun to
}

func newSentinelGroup(name string, hosts []string, getenv func(string) string) *sentinelGroup {
	s := &sentinelGroup{name: name}
	user, password := getenv("SENTINEL_USER"), cmp.Or(getenv("SENTINEL_AUTH"), getenv("REDISCLI_AUTH"))
	for _, addr := range hosts {
		if _, _, err := net.SplitHostPort(addr); err != nil {
			addr = net.JoinHostPort(addr, "26379")
		}
		s.addrs = append(s.addrs, addr)
		s.sessions = append(s.sessions, sessionCache[redisSession]{connect: func(ctx context.Context) (redisSession, error) {
			if getenv(spec.SentinelIdentity) == "" {
				return connectRedis(ctx, dialContext, addr, user, password)
			}
			dial, err := certfile.NewDialer(getenv(spec.SentinelIdentity), getenv(spec.SentinelRoot), sentinelTimeout)
			if err != nil {
				return redisSession{}, err
			}
			return connectRedis(ctx, dial, addr, "", "")
		}})
	}
	return s
}

// checkPrimary takes the instance's last answer. isPrompt is false while it may keep the Sentinels waiting too, as a script does.
func (s *sentinelGroup) checkPrimary(ctx context.Context, addr string, instance instanceInfo, isPrompt bool) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sentinelTimeout)
	defer cancel()
	votes := make([]vote, len(s.sessions))
	var wg sync.WaitGroup
	for i := range s.sessions {
		wg.Go(func() {
			_, err := s.sessions[i].withSession(ctx, func(sentinel redisSession) (err error) {
				votes[i], err = s.fetchVote(ctx, sentinel.conn, addr, instance)
				return err
			})
			votes[i].misses = votes[i].misses && isPrompt
			if err != nil {
				votes[i] = vote{err: fmt.Errorf("%s: %w", s.addrs[i], err), noContact: !IsAbsent(err) && !errors.As(err, new(redis.Error))}
			}
		})
	}
	wg.Wait()
	err := countVotes(votes)
	if errors.Is(err, ErrCutOff) {
		s.cutOffAt = time.Now()
	}
	if err == nil && instance.announced != "" {
		err = checkNoFailover(votes, time.Since(s.cutOffAt))
	}
	if err != nil {
		return sentinelError{err}
	}
	return nil
}

// checkNoFailover is for a split that ends just as the Sentinels have begun to replace the primary. They name it until they are done.
func checkNoFailover(votes []vote, sinceCutOff time.Duration) error {
	for _, v := range votes {
		mayReplace := v.noContact && sinceCutOff < rejoinTime
		if v.replaces || mayReplace {
			return fmt.Errorf("%w, as a Sentinel may be replacing it", ErrCutOff)
		}
	}
	return nil
}

func (s *sentinelGroup) fetchVote(ctx context.Context, conn redis.Conn, addr string, instance instanceInfo) (vote, error) {
	state, err := redis.StringMap(redis.DoContext(conn, ctx, "SENTINEL", "MASTER", s.name))
	if err != nil {
		return vote{}, err
	}
	// During a failover only this command returns the promoted replica. It runs second so that its result is not older than the epoch.
	primary, err := redis.Strings(redis.DoContext(conn, ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", s.name))
	if err != nil || len(primary) != 2 {
		return vote{}, cmp.Or(err, errors.New("it names no primary"))
	}
	v := vote{primary: net.JoinHostPort(primary[0], primary[1])}
	if v.epoch, err = strconv.ParseUint(state["config-epoch"], 10, 64); err != nil {
		return vote{}, err
	}
	if instance.announced != "" {
		silence, _ := time.ParseDuration(state["last-ok-ping-reply"] + "ms") // 0 if it does not say
		v.isSelf = v.primary == instance.announced
		isWatched := v.isSelf && state["ip"] == primary[0] // and not the successor in a failover that goes on
		v.misses = isWatched && silence > maxSilence
		v.replaces = isWatched && strings.Contains(state["flags"], "failover_in_progress")
		return v, nil
	}
	// Matching by run ID works through NAT, but a Sentinel learns a restarted Redis's new ID only at its next INFO poll.
	v.isSelf = state["ip"] == primary[0] &&
		state["port"] == primary[1] &&
		instance.runID != "" &&
		state["runid"] == instance.runID
	if !v.isSelf && primary[1] == instance.port {
		v.isSelf, err = isSameHost(ctx, primary[0], addr)
	}
	return v, err
}

func isSameHost(ctx context.Context, name, addr string) (bool, error) {
	host, _, _ := net.SplitHostPort(addr)
	nameIPs, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
	if err != nil {
		return false, err
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(ips, netip.Addr.IsLoopback) {
		networks, err := net.InterfaceAddrs()
		if err != nil {
			return false, err
		}
		for _, network := range networks {
			if prefix, err := netip.ParsePrefix(network.String()); err == nil {
				ips = append(ips, prefix.Addr())
			}
		}
	}
	return slices.ContainsFunc(nameIPs, func(a netip.Addr) bool {
		return (a.IsLoopback() && ips[0].IsLoopback()) ||
			slices.ContainsFunc(ips, func(b netip.Addr) bool { return a.Unmap() == b.Unmap() })
	}), nil
}

// countVotes decides by the votes with the newest epoch. A failover needs a majority, so passing needs responses from a majority.
func countVotes(votes []vote) error {
	var newest uint64
	var failure error
	responded, unreachable, majority := 0, 0, len(votes)/2+1
	for _, v := range votes {
		newest, failure = max(newest, v.epoch), cmp.Or(failure, v.err)
		if v.err == nil {
			responded++
		}
		if v.noContact || v.misses {
			unreachable++
		}
	}
	balance, other := 0, ""
	for _, v := range votes {
		switch {
		case v.err != nil || v.epoch < newest:
		case v.isSelf:
			balance++
		default:
			balance, other = balance-1, v.primary
		}
	}
	switch {
	case responded > 0 && balance <= 0:
		return fmt.Errorf("the Sentinels name %s as the primary", other)
	case unreachable >= majority:
		return fmt.Errorf("%w from %d of %d Sentinels", ErrCutOff, unreachable, len(votes))
	case responded >= majority:
		return nil
	}
	return WithCause(spec.StandbyNoSentinels,
		fmt.Errorf("%w from %d of %d Sentinels: %s", errInconclusive, len(votes)-responded, len(votes), firstLine([]byte(failure.Error()))))
}

func (s *sentinelGroup) close() {
	for i := range s.sessions {
		s.sessions[i].close()
	}
}
