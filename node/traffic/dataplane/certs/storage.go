package certs

import (
	"context"
	"io/fs"
	"strings"
	"time"

	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// acmePrefix prefixes the names of ACME secrets. The rest of a name is a certmagic storage key.
const acmePrefix = "acme/"

const (
	commitTimeout    = 10 * time.Second
	replicationDelay = 500 * time.Millisecond // lets a challenge reach all healthy servers; followers see a commit within 50 ms
)

// storage stores ACME accounts, certificates and pending challenges as cluster secrets with path-like keys.
type storage struct {
	*vault
	leases leaseSet
}

// Store writes a value. The write continues if ctx is canceled by a loss of leadership, because a half-stored certificate is useless.
func (s *storage) Store(ctx context.Context, key string, value []byte) error {
	writeCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
	defer cancel()
	if _, err := s.putSecret(writeCtx, acmePrefix+key, string(value), fsm.Any); err != nil {
		return err
	}
	if strings.Contains(key, challengeDir) && !sleepOrChange(ctx, nil, replicationDelay) {
		return ctx.Err()
	}
	return nil
}

func (s *storage) Load(_ context.Context, key string) ([]byte, error) {
	secret, ok := s.allSecrets()[acmePrefix+key]
	if !ok {
		return nil, fs.ErrNotExist
	}
	text, err := s.decryptSecret(acmePrefix+key, secret)
	return []byte(text), err
}

// Delete removes key and all keys below it, whatever their version (fsm.Any).
func (s *storage) Delete(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), commitTimeout)
	defer cancel()
	exact, folder := acmePrefix+key, acmePrefix+key+"/"
	for name := range s.allSecrets() {
		if name == exact || strings.HasPrefix(name, folder) {
			if _, err := s.deleteSecret(ctx, name, fsm.Any); err != nil && !isGone(err) {
				return err
			}
		}
	}
	return nil
}

func (s *storage) allSecrets() map[string]spec.Secret { return s.cluster.State().Secrets }
