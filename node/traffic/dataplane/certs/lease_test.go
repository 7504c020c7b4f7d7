package certs

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"
)

// newStoragePair returns the storages of two servers that share one configuration.
func newStoragePair(t *testing.T) (a, b *storage) {
	term := startNode(t)
	return &storage{vault: &term.vault}, &storage{vault: &term.vault}
}

func TestLockWaitsForItsHolder(t *testing.T) { synctest.Test(t, lockWaitsForItsHolder) }

func lockWaitsForItsHolder(t *testing.T) {
	a, b := newStoragePair(t)
	if err := a.Lock(t.Context(), "x"); err != nil {
		t.Fatal(err)
	}
	if err := a.Lock(t.Context(), "another"); err != nil {
		t.Fatal(err)
	}
	locked := make(chan error, 1)
	go func() { locked <- b.Lock(t.Context(), "x") }()
	time.Sleep(5 * leaseTimeout) // the holder keeps renewing the lease
	select {
	case err := <-locked:
		t.Fatalf("two have the lock: %v", err)
	default:
	}
	if err := a.Unlock(t.Context(), "x"); err != nil {
		t.Fatal(err)
	}
	begun := time.Now()
	if err := <-locked; err != nil || time.Since(begun) > time.Second {
		t.Errorf("%v after %v", err, time.Since(begun))
	}
	for s, name := range map[*storage]string{a: "another", b: "x"} {
		if err := s.Unlock(t.Context(), name); err != nil {
			t.Error(err)
		}
	}
	if len(a.allSecrets()) > 0 {
		t.Errorf("a lock is left: %v", a.allSecrets())
	}
	if err := a.Unlock(t.Context(), "x"); err == nil {
		t.Error("what is not locked can be unlocked")
	}
}

func TestLockOfTheDeadEnds(t *testing.T) { synctest.Test(t, abandonedLockExpires) }

func abandonedLockExpires(t *testing.T) {
	a, b := newStoragePair(t)
	if err := a.Lock(t.Context(), "x"); err != nil {
		t.Fatal(err)
	}
	dead := a.leases.held["x"]
	dead.stopRenewal()
	short, cancel := context.WithTimeout(t.Context(), leaseTimeout/2)
	defer cancel()
	if err := b.Lock(short, "x"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("before the lease has ended: %v", err)
	}
	begun := time.Now()
	if err := b.Lock(t.Context(), "x"); err != nil || time.Since(begun) > leaseTimeout+time.Second {
		t.Fatalf("%v after %v", err, time.Since(begun))
	}
	if err := a.Unlock(t.Context(), "x"); err != nil || !b.isHeldBy(b.cluster.State(), "x", b.leases.held["x"]) {
		t.Errorf("who has lost a lock gives away that of another: %v", err)
	}
	if err := b.Unlock(t.Context(), "x"); err != nil {
		t.Error(err)
	}
}

func TestStorage(t *testing.T) { synctest.Test(t, testStorage) }

func testStorage(t *testing.T) {
	a, b := newStoragePair(t)
	ctx := t.Context()
	for _, key := range []string{"acme/ca/users/x.json", "certificates/ca/a/a.crt", "certificates/ca/a/a.key", "certificates/ca/ab/ab.crt"} {
		if err := a.Store(ctx, key, []byte("old")); err != nil {
			t.Fatal(err)
		}
		if err := a.Store(ctx, key, []byte(key+"\x00\xff")); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := b.Load(ctx, "certificates/ca/a/a.crt"); err != nil || string(got) != "certificates/ca/a/a.crt\x00\xff" {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := b.Load(ctx, "certificates/ca/a"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a folder is read: %v", err)
	}
	has := func(key string) bool { _, err := a.Load(ctx, key); return err == nil }
	if err := b.Delete(ctx, "certificates/ca/a"); err != nil || has("certificates/ca/a/a.crt") || !has("certificates/ca/ab/ab.crt") {
		t.Errorf("a folder is deleted: %v, %v", err, a.allSecrets())
	}
	if err := b.Delete(ctx, "certificates/ca/a"); err != nil {
		t.Errorf("what is deleted already: %v", err)
	}
}
