package certs

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"
)

// A cluster-wide lock is a secret in the replicated configuration that its holder rewrites periodically. A node may take it over after
// seeing its version (Modified) unchanged for leaseTimeout. Clocks are never compared, and a dead holder's lock expires.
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

func (s *storage) Lock(ctx context.Context, name string) error {
	l := &lease{token: rand.Text(), done: make(chan struct{})}
	changes := s.cluster.Store.Watch(ctx)
	seen, since := uint64(0), time.Now()
	for ctx.Err() == nil {
		secret, taken := s.allSecrets()[locksPrefix+name]
		if taken && secret.Modified != seen {
			seen, since = secret.Modified, time.Now()
		}
		if remaining := leaseTimeout - time.Since(since); taken && !s.isHeldBy(name, l) && remaining > 0 {
			sleepOrChange(ctx, changes, remaining)
			continue
		}
		if !s.isHeldBy(name, l) { // a write that seemed to fail may have been committed
			if _, err := s.putSecret(ctx, locksPrefix+name, l.token, secret.Modified); errors.Is(err, errConflict) {
				continue
			} else if err != nil {
				return fmt.Errorf("lock %s: %w", name, err)
			}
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
	return ctx.Err()
}

func (s *storage) isHeldBy(name string, l *lease) bool {
	secret, ok := s.allSecrets()[locksPrefix+name]
	if !ok {
		return false
	}
	text, err := s.decryptSecret(locksPrefix+name, secret)
	return err == nil && text == l.token
}

func (s *storage) renewLease(ctx context.Context, name string, l *lease) {
	defer close(l.done)
	for sleepOrChange(ctx, nil, renewInterval) && s.isHeldBy(name, l) {
		_, _ = s.putSecret(ctx, locksPrefix+name, l.token, s.allSecrets()[locksPrefix+name].Modified) // retried before the lease expires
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
	secret := s.allSecrets()[locksPrefix+name]
	if !s.isHeldBy(name, l) {
		return nil // lost; another node may hold it
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
	defer cancel()
	if _, err := s.deleteSecret(ctx, locksPrefix+name, secret.Modified); err != nil && !isGone(err) {
		return fmt.Errorf("unlock %s: %w", name, err)
	}
	return nil
}

// isGone reports whether a delete failed because the secret was already removed or replaced.
func isGone(err error) bool { return errors.Is(err, errConflict) }
