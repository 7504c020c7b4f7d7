package fsm

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"meshnode/store/spec"
)

// Secret is the command that stores or deletes a cluster-wide secret, such as a certificate.
type Secret struct {
	Name string `json:"name"`
	// Text is the new value, sealed (encrypted). "" deletes the secret, and fails with ErrNotFound if it does not exist.
	Text string `json:"text,omitempty"`
	// PrevModified is the spec.Secret.Modified that this change is based on. 0 requires a new secret; Any skips the check.
	PrevModified uint64 `json:"prev_modified"`
	// Time is when it was proposed, in seconds of Unix time by the proposer's clock.
	Time int64 `json:"time"`
}

func (s *Secret) validate() error {
	switch {
	case s.Name == "" || len(s.Name) > spec.MaxSecretName:
		return fmt.Errorf("name: %d bytes, want 1 to %d", len(s.Name), spec.MaxSecretName)
	case s.Text != "" && !strings.HasPrefix(s.Text, spec.SealedPrefix):
		return errors.New("text: it is not sealed") // it would be readable on every disk
	case len(s.Text) > spec.MaxSecretBytes:
		return fmt.Errorf("text: %d bytes, sealed, at most %d are allowed", len(s.Text), spec.MaxSecretBytes)
	case s.Time <= 0:
		return errors.New("time: missing")
	}
	return nil
}

func applySecret(next *spec.Cluster, s *Secret) error {
	old, known := next.Secrets[s.Name]
	switch {
	case !known &&
		(s.Text == "" || (s.PrevModified != 0 && s.PrevModified != Any)):
		return fmt.Errorf("secret %s: %w", s.Name, ErrNotFound)
	case known && s.PrevModified != Any && s.PrevModified != old.Modified:
		return fmt.Errorf("secret %s: %w", s.Name, ErrConflict)
	}
	all := maps.Clone(next.Secrets)
	delete(all, s.Name)
	if s.Text != "" {
		if err := checkRoom(all, s); err != nil {
			return err
		}
		if all == nil {
			all = make(map[string]spec.Secret)
		}
		all[s.Name] = spec.Secret{Text: s.Text, Modified: next.Index, Time: s.Time}
	}
	if next.Secrets = all; len(all) == 0 {
		next.Secrets = nil
	}
	return nil
}

// checkRoom refuses a secret beyond the limits of its group: that of added hosts, or that of all others.
func checkRoom(others map[string]spec.Secret, s *Secret) error {
	isOfHost := strings.HasPrefix(s.Name, spec.HostSecretPrefix)
	count, size := 1, len(s.Text)
	for name, other := range others {
		if strings.HasPrefix(name, spec.HostSecretPrefix) == isOfHost {
			count++
			size += len(other.Text)
		}
	}
	group, maxCount, maxSize := "certificates and other secrets", spec.MaxSecrets, spec.MaxSecretsBytes
	if isOfHost {
		group, maxCount, maxSize = "certificates of added hosts", spec.MaxHostSecrets, spec.MaxHostSecretsBytes
	}
	if count > maxCount || size > maxSize {
		return fmt.Errorf("%w %s: at most %d, and %d MiB in all", ErrTooMany, group, maxCount, maxSize>>20)
	}
	return nil
}
