package certs

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"meshnode/store"
	"meshnode/store/spec"
)

// ticketsSecret names the secret that holds the session ticket keys, one per line, newest first.
const ticketsSecret = "tickets"

const (
	rotateInterval     = 24 * time.Hour
	maxTicketKeys      = 8 // a ticket may be used for seven days (RFC 8446, 4.6.1)
	ticketKeySize      = 32
	taskRetryDelay     = time.Minute
	memberPollInterval = 100 * time.Millisecond
)

// Tasks returns the tasks to run while this node is the leader.
func (t *Terminator) Tasks() []store.LeaderTask {
	return []store.LeaderTask{t.manageTicketKeys, t.manageCerts}
}

func (t *Terminator) waitForMembers(ctx context.Context) bool {
	for t.vault.cluster.Members() == nil {
		if !sleepOrChange(ctx, nil, memberPollInterval) {
			return false
		}
	}
	return true
}

// sleepOrChange waits for d or for a value on changes, which may be nil. It returns false if ctx is done or changes is closed.
func sleepOrChange(ctx context.Context, changes <-chan *spec.Cluster, d time.Duration) bool {
	timer, open := time.NewTimer(d), true
	defer timer.Stop()
	select {
	case <-timer.C:
	case _, open = <-changes:
	case <-ctx.Done():
	}
	return open && ctx.Err() == nil
}

// manageTicketKeys is the leader task that rotates the session ticket keys daily. All servers share them, so clients can resume anywhere.
func (t *Terminator) manageTicketKeys(ctx context.Context, s *store.Store) {
	if !t.waitForMembers(ctx) {
		return
	}
	changes := s.Watch(ctx)
	for {
		wait := rotateInterval
		if c := s.State(); needsTicketKeys(c) {
			var err error
			if wait, err = t.rotateTicketKeys(ctx, c.Secrets[ticketsSecret]); err != nil && ctx.Err() == nil {
				t.log.Warn("cannot rotate the TLS session ticket keys yet", "err", err)
			}
		}
		if !sleepOrChange(ctx, changes, wait) {
			return
		}
	}
}

// needsTicketKeys takes any other secret as a sign that certificates are in use. Without one there are no sessions to resume.
func needsTicketKeys(c *spec.Cluster) bool {
	for name := range c.Secrets {
		if name != ticketsSecret {
			return true
		}
	}
	return false
}

// rotateTicketKeys prepends a new key if one is due, and returns the delay until the next check.
func (t *Terminator) rotateTicketKeys(ctx context.Context, s spec.Secret) (time.Duration, error) {
	age := time.Since(time.Unix(s.Time, 0))
	if age < rotateInterval && age > -rotateInterval { // a timestamp far in the future came from a wrong clock
		return max(rotateInterval-age, time.Second), nil
	}
	key := make([]byte, ticketKeySize)
	if _, err := rand.Read(key); err != nil {
		return taskRetryDelay, err
	}
	lines := []string{base64.StdEncoding.EncodeToString(key)}
	if old, err := t.vault.decryptSecret(ticketsSecret, s); err == nil { // otherwise the old keys are lost and clients do a full handshake
		lines = append(lines, strings.Split(old, "\n")...)
	}
	_, err := t.vault.putSecret(ctx, ticketsSecret, strings.Join(lines[:min(len(lines), maxTicketKeys)], "\n"), s.Modified)
	if err != nil {
		return taskRetryDelay, err
	}
	return rotateInterval, nil
}

// setTicketKeys installs the keys in text. The first encrypts new tickets, and all of them decrypt.
func (t *Terminator) setTicketKeys(text string) error {
	var keys [][ticketKeySize]byte
	for line := range strings.SplitSeq(text, "\n") {
		key, err := base64.StdEncoding.DecodeString(line)
		if err != nil || len(key) != ticketKeySize {
			return errors.New("a key of session tickets is malformed")
		}
		keys = append(keys, [ticketKeySize]byte(key))
	}
	t.config.SetSessionTicketKeys(keys)
	return nil
}
