package web

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"maps"
	"net/netip"
	"runtime"
	"strings"
	"sync"

	"meshnode/balancer/shares"
	"meshnode/balancer/web/http1"
)

const (
	maxPendingChecks  = 256
	maxChecksPerAddr  = 64 // many users may share an address
	maxCachedFailures = 1024
	maxCachedAuthSize = 512 // bytes of an Authorization header cached per connection
)

// BasicAuth enforces HTTP Basic authentication (RFC 7617). Password hashing is slow, so it runs in the background and results are cached.
type BasicAuth struct {
	challenge   string
	users       map[string]string // password hashes by user name
	verify      func(hash, password string) bool
	sem         chan struct{} // limits the concurrent password checks
	checkShares shares.Table  // which clients have started the pending checks

	mu       sync.Mutex                           // guards all below
	accepted map[string][sha256.Size]byte         // password digests by user name
	rejected map[[sha256.Size]byte]bool           // keyed by login.cacheKey
	pending  map[[sha256.Size]byte]*passwordCheck // keyed by login.cacheKey
}

type passwordCheck struct {
	share     shares.Entry
	callbacks []func(checkResult)
}

type checkResult uint8

const (
	passwordWrong checkResult = iota
	passwordRight
	checkDropped // too many checks are pending
)

func toCheckResult(valid bool) checkResult {
	if valid {
		return passwordRight
	}
	return passwordWrong
}

// NewBasicAuth returns a BasicAuth for a non-empty map of users to password hashes. Browsers prompt once per realm. verify may be slow.
func NewBasicAuth(realm string, users map[string]string, verify func(hash, password string) bool) *BasicAuth {
	realm = strings.Map(func(r rune) rune {
		if r == '"' ||
			r == '\\' ||
			r < ' ' ||
			r == 0x7f {
			return '_'
		}
		return r
	}, realm)
	return &BasicAuth{challenge: `Basic realm="` + realm + `", charset="UTF-8"`, users: users, verify: verify,
		sem: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)), accepted: make(map[string][sha256.Size]byte),
		rejected: make(map[[sha256.Size]byte]bool),
		pending:  make(map[[sha256.Size]byte]*passwordCheck)}
}

// Is reports whether a is non-nil and has exactly these users and hashes.
func (a *BasicAuth) Is(users map[string]string) bool { return a != nil && maps.Equal(a.users, users) }

type login struct {
	user, password []byte
	buf            [192]byte // backs user and password if they fit
}

func (l *login) parseHeader(value []byte) (ok bool) {
	scheme, text, _ := bytes.Cut(value, []byte{' '})
	if !http1.Is(scheme, "basic") {
		return false
	}
	text = bytes.TrimSpace(text)
	b := l.buf[:]
	if n := base64.StdEncoding.DecodedLen(len(text)); n > len(b) {
		b = make([]byte, n)
	}
	n, err := base64.StdEncoding.Decode(b, text)
	if err != nil {
		return false
	}
	l.user, l.password, ok = bytes.Cut(b[:n], []byte{':'})
	return ok
}

// cachedLogin is the last Authorization value accepted on a connection.
type cachedLogin struct {
	auth        *BasicAuth
	value, user []byte
}

func (l *cachedLogin) isSame(a *BasicAuth, value []byte) bool {
	return l.auth == a && len(value) > 0 && subtle.ConstantTimeCompare(l.value, value) == 1
}

func (a *BasicAuth) cachedResult(l *login) (valid, cached bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.cachedResultLocked(l)
}

func (a *BasicAuth) cachedResultLocked(l *login) (valid, cached bool) {
	sum := sha256.Sum256(l.password)
	if want, ok := a.accepted[string(l.user)]; ok && subtle.ConstantTimeCompare(want[:], sum[:]) == 1 {
		return true, true
	}
	return false, a.rejected[l.cacheKey()]
}

func (l *login) cacheKey() [sha256.Size]byte {
	return sha256.Sum256(append(append(append([]byte(nil), l.user...), ':'), l.password...))
}

// startCheck verifies a password and passes the result to callback, which must not block. It returns false if too many checks are pending.
func (a *BasicAuth) startCheck(l *login, client netip.Addr, e *Engine, callback func(checkResult)) bool {
	key, user, password := l.cacheKey(), string(l.user), string(l.password)
	a.mu.Lock()
	defer a.mu.Unlock()
	if valid, cached := a.cachedResultLocked(l); cached { // another request's check finished in the meantime
		callback(toCheckResult(valid))
		return true
	}
	if c := a.pending[key]; c != nil {
		c.callbacks = append(c.callbacks, callback)
		return true
	}
	if a.checkShares.CountEntries(client) >= maxChecksPerAddr {
		return false
	}
	c := &passwordCheck{callbacks: []func(checkResult){callback}}
	ctx, cancel := context.WithCancel(context.Background())
	if !a.checkShares.Admit(&c.share, client, maxPendingChecks, cancel) {
		return false
	}
	a.pending[key] = c
	if !e.tryGo(func() {
		defer cancel()
		select {
		case a.sem <- struct{}{}:
			a.finishCheck(key, a.runCheck(key, user, password))
		case <-ctx.Done():
			a.finishCheck(key, checkDropped)
		case <-e.done: // no callbacks needed: the connections are closing too
		}
	}) {
		delete(a.pending, key)
		a.checkShares.Remove(&c.share)
		return false
	}
	return true
}

// runCheck verifies a password and caches the result. It releases the caller's token of a.sem.
func (a *BasicAuth) runCheck(key [sha256.Size]byte, user, password string) checkResult {
	hash, known := a.users[user]
	if !known { // check an arbitrary hash so that timing does not reveal which users exist
		for _, hash = range a.users {
			break
		}
	}
	valid := a.verify(hash, password) && known
	<-a.sem
	a.mu.Lock()
	defer a.mu.Unlock()
	if valid {
		a.accepted[user] = sha256.Sum256([]byte(password))
		return passwordRight
	}
	if len(a.rejected) >= maxCachedFailures {
		clear(a.rejected)
	}
	a.rejected[key] = true
	return passwordWrong
}

func (a *BasicAuth) finishCheck(key [sha256.Size]byte, result checkResult) {
	a.mu.Lock()
	c := a.pending[key]
	delete(a.pending, key)
	a.checkShares.Remove(&c.share)
	a.mu.Unlock()
	for _, callback := range c.callbacks {
		callback(result)
	}
}

// authenticateAndServe resumes the request after a background password check, unless it has ended meanwhile (x.gen has changed).
func (a *BasicAuth) authenticateAndServe(x *exchange, file Presence, path []byte) {
	c, gen := x.client, x.gen
	if !a.startCheck(&c.shard.scratch.login, x.info.client.Addr(), c.shard.engine, func(result checkResult) {
		c.shard.loop.Run(func() {
			if x.gen != gen {
				return
			}
			switch result {
			case passwordRight:
				x.serveFileOrDispatch(file, path)
			case passwordWrong:
				x.fail(&http1.StatusError{Status: 401, Reason: textWrongPassword})
			case checkDropped:
				x.refuseUnchecked()
			}
			c.wake()
		})
	}) {
		x.refuseUnchecked()
	}
}

func (x *exchange) refuseUnchecked() {
	x.client.shard.engine.stats.droppedChecks.Add(1)
	x.fail(&http1.StatusError{Status: 503, Reason: textPasswordQueue})
}
