package dashboard

import (
	"context"
	"errors"
	"sync"
	"time"

	"meshnode/node/portable/api"
)

const (
	fetchTimeout = 30 * time.Second // an SSH login may try several servers
	probeAfter   = time.Second
	probeTimeout = 3 * time.Second
	electionTime = 10 * time.Second // after which a majority elsewhere has a leader
)

var errSilent = errors.New("the server does not answer")

// Source fetches snapshots from a cluster, and goes to another server if its own is lost.
type Source struct {
	Name   string
	Client *api.Client
	// Disconnect makes Client choose its server anew. It is nil where there is only one way to the cluster.
	Disconnect func()

	mu              sync.Mutex // guards the fields below; held during requests
	reader          *reader    // nil until a server has answered
	minoritySince   time.Time
	hasSoughtQuorum bool
}

// Take returns a snapshot of the cluster or of one app. It fails only if the status cannot be fetched.
func (s *Source) Take(ctx context.Context, q Query) (Snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	out, err := s.take(ctx, q)
	out.Name = s.Name
	return out, err
}

func (s *Source) take(ctx context.Context, q Query) (Snapshot, error) {
	if s.reader != nil {
		out, err := s.readUnlessSilent(ctx, q)
		if s.Disconnect == nil || ctx.Err() != nil {
			return out, err
		}
		if err == nil && !s.shouldSeekQuorum(out.Status) {
			return out, nil
		}
		s.reader = nil
		s.Disconnect()
		s.Client.Close()
	}
	next := &reader{client: s.Client}
	out, err := next.read(ctx, q)
	if errors.Is(err, context.DeadlineExceeded) && s.Disconnect != nil {
		s.Disconnect()
	}
	if err != nil {
		return Snapshot{}, err
	}
	s.reader = next
	return out, nil
}

// readUnlessSilent tells a server that waits for others from one that is lost, which would hold the request until its timeout.
func (s *Source) readUnlessSilent(ctx context.Context, q Query) (Snapshot, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var probing sync.WaitGroup
	defer probing.Wait()
	defer cancel(nil)
	probing.Go(func() {
		s.awaitSilence(ctx)
		cancel(errSilent)
	})
	out, err := s.reader.read(ctx, q)
	if ctx.Err() != nil {
		return Snapshot{}, context.Cause(ctx)
	}
	return out, err
}

// awaitSilence returns when the server fails a probe, or ctx ends.
func (s *Source) awaitSilence(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(probeAfter):
		}
		probe, cancel := context.WithTimeout(ctx, probeTimeout)
		_, err := api.Ask(probe, s.Client, api.OpWhoAmI, api.None{})
		cancel()
		if err != nil {
			return
		}
	}
}

// shouldSeekQuorum is true once for each loss of the majority, because each login may ask for a password.
func (s *Source) shouldSeekQuorum(status api.Status) bool {
	if status.Quorum {
		s.minoritySince, s.hasSoughtQuorum = time.Time{}, false
		return false
	}
	if s.minoritySince.IsZero() {
		s.minoritySince = time.Now()
	}
	if s.hasSoughtQuorum || time.Since(s.minoritySince) < electionTime {
		return false
	}
	s.hasSoughtQuorum = true
	return true
}
