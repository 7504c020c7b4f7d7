package certs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"meshnode/node/cluster/sealed"
	"meshnode/store/spec"
)

// A cluster-wide lock is a record in the replicated configuration that its holder rewrites periodically. A node may take it over after
// seeing its version unchanged for leaseTimeout. Clocks are never compared, and a dead holder's lock expires.
const (
	locksPrefix   = acmePrefix + "locks/"
	renewInterval = 10 * time.Second
	leaseTimeout  = 35 * time.Second
)

type leaseSet struct {
	mu   sync.Mutex
	held map[string]*lease
}

type lease struct {
	token       string // random value that identifies the holder
	stopRenewal context.CancelFunc
	done        chan struct{} // closed when renewal has stopped
}

// lockRecord holds the token of the lock's holder.
func (s *storage) lockRecord(name string) sealed.Record[string] {
	return sealed.New[string](s.store(), locksPrefix+name)
}

func (s *storage) Lock(ctx context.Context, name string) error {
	l := &lease{token: rand.Text(), done: make(chan struct{})}
	err := s.acquire(ctx, name, l)
	if err != nil {
		return err
	}

	var renewCtx context.Context
	renewCtx, l.stopRenewal = context.WithCancel(context.WithoutCancel(ctx))
	go s.renewLease(renewCtx, name, l)

	s.leases.mu.Lock()
	defer s.leases.mu.Unlock()
	if s.leases.held == nil {
		s.leases.held = make(map[string]*lease)
	}
	s.leases.held[name] = l
	return nil
}

// acquire waits until the lock is free or has expired, and takes it.
func (s *storage) acquire(ctx context.Context, name string, l *lease) error {
	lock := s.lockRecord(name)
	changes := s.cluster.Store.Watch(ctx)
	seen, since := uint64(0), time.Now()
	for ctx.Err() == nil {
		state := s.cluster.State()
		if s.isHeldBy(state, name, l) { // a write that seemed to fail may have been committed
			return nil
		}

		version := lock.Version(state)
		if version != seen {
			seen, since = version, time.Now()
		}
		if remaining := leaseTimeout - time.Since(since); version != 0 && remaining > 0 {
			sleepOrChange(ctx, changes, remaining)
			continue
		}

		err := lock.Save(ctx, state, l.token)
		if err == nil {
			return nil
		}
		if !errors.Is(err, sealed.ErrChanged) {
			return fmt.Errorf("lock %s: %w", name, err)
		}
	}
	return ctx.Err()
}

func (s *storage) isHeldBy(state *spec.Cluster, name string, l *lease) bool {
	token, err := s.lockRecord(name).Load(state)
	return err == nil && token == l.token
}

func (s *storage) renewLease(ctx context.Context, name string, l *lease) {
	defer close(l.done)
	for sleepOrChange(ctx, nil, renewInterval) {
		state := s.cluster.State()
		if !s.isHeldBy(state, name, l) {
			return
		}
		_ = s.lockRecord(name).Save(ctx, state, l.token) // retried before the lease expires
	}
}

func (s *storage) Unlock(ctx context.Context, name string) error {
	s.leases.mu.Lock()
	l := s.leases.held[name]
	delete(s.leases.held, name)
	s.leases.mu.Unlock()
	if l == nil {
		return fmt.Errorf("unlock %s: it is not locked here", name)
	}
	l.stopRenewal()
	<-l.done
	state := s.cluster.State()
	if !s.isHeldBy(state, name, l) {
		return nil // lost; another node may hold it
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
	defer cancel()
	if err := s.lockRecord(name).Delete(ctx, state); err != nil && !errors.Is(err, sealed.ErrChanged) {
		return fmt.Errorf("unlock %s: %w", name, err)
	}
	return nil
}

// isGone reports whether a delete failed because the secret was already removed or replaced.
func isGone(err error) bool { return errors.Is(err, errConflict) }
