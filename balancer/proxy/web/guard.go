package web

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"maps"
	"net/netip"
	"runtime"
	"strings"
	"sync"

	"meshnode/balancer/proxy/web/http1"
)

// Bounds of a guard (counts, but for shownMost).
const (
	checksMost = 256  // passwords that wait to be checked
	checksEach = 64   // of them for one address, which many users may share
	wrongMost  = 1024 // wrong ones that are remembered
	shownMost  = 512  // bytes of a field that a connection remembers
)

// Guard asks the clients of a site for the name and the password of a user (RFC 7617).
type Guard struct {
	challenge string
	users     map[string]string // hashes by name
	matches   func(hash, password string) bool
	turn      chan struct{} // limits the concurrent password checks

	mu     sync.Mutex // guards all below
	right  map[string][sha256.Size]byte
	wrong  map[[sha256.Size]byte]bool
	checks map[[sha256.Size]byte]*passwordCheck
}

// passwordCheck is a password that is being checked.
type passwordCheck struct {
	client netip.Addr
	tell   []func(right bool)
}

// NewGuard returns a guard that knows the hashes of users' passwords, of which there is one. Browsers ask once for each realm. matches may take its time.
func NewGuard(realm string, users map[string]string, matches func(hash, password string) bool) *Guard {
	realm = strings.Map(func(r rune) rune {
		if r == '"' || r == '\\' || r < ' ' || r == 0x7f {
			return '_'
		}
		return r
	}, realm)
	return &Guard{challenge: `Basic realm="` + realm + `", charset="UTF-8"`, users: users, matches: matches, turn: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)), right: make(map[string][sha256.Size]byte), wrong: make(map[[sha256.Size]byte]bool),
		checks: make(map[[sha256.Size]byte]*passwordCheck)}
}

// Is reports whether the guard is one of these users.
func (g *Guard) Is(users map[string]string) bool { return g != nil && maps.Equal(g.users, users) }

// login is what a request says of its user.
type login struct {
	user, password []byte
	room           [192]byte
}

// read takes the user and the password out of the value of the field; ok is false where there is none.
func (l *login) read(value []byte) (ok bool) {
	scheme, text, _ := bytes.Cut(value, []byte{' '})
	if !http1.Is(scheme, "basic") {
		return false
	}
	text = bytes.TrimSpace(text)
	b := l.room[:]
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

// lastLogin is what a connection has shown to a guard last, and what was right.
type lastLogin struct {
	to          *Guard
	value, user []byte
}

// again reports whether a request shows the same once more.
func (s *lastLogin) again(g *Guard, value []byte) bool {
	return s.to == g && len(value) > 0 && subtle.ConstantTimeCompare(s.value, value) == 1
}

// knows tells whether a password is right, where that is known already.
func (g *Guard) knows(l *login) (right, sure bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lookUpResult(l)
}

// lookUpResult returns the result of a finished check. The caller holds g.mu.
func (g *Guard) lookUpResult(l *login) (right, sure bool) {
	sum := sha256.Sum256(l.password)
	if is, ok := g.right[string(l.user)]; ok && subtle.ConstantTimeCompare(is[:], sum[:]) == 1 {
		return true, true
	}
	return false, g.wrong[l.sum()]
}

// sum stands for the user and the password.
func (l *login) sum() [sha256.Size]byte {
	return sha256.Sum256(append(append(append([]byte(nil), l.user...), ':'), l.password...))
}

// ask has a password checked, and tells whether it is right; false means that too many are waiting. tell must not block.
func (g *Guard) ask(l *login, client netip.Addr, e *Engine, tell func(right bool)) bool {
	key, user, password := l.sum(), string(l.user), string(l.password)
	g.mu.Lock()
	defer g.mu.Unlock()
	if right, sure := g.lookUpResult(l); sure { // another request's check has ended since the caller looked
		tell(right)
		return true
	}
	if c := g.checks[key]; c != nil {
		c.tell = append(c.tell, tell)
		return true
	}
	own := 0
	for _, c := range g.checks {
		if c.client == client {
			own++
		}
	}
	if own >= checksEach || len(g.checks) >= checksMost {
		return false
	}
	g.checks[key] = &passwordCheck{client, []func(bool){tell}}
	if !e.start(func() { g.check(key, user, password, e.ending) }) {
		delete(g.checks, key)
		return false
	}
	return true
}

// check checks one, and remembers it.
func (g *Guard) check(key [sha256.Size]byte, user, password string, ending <-chan struct{}) {
	select {
	case g.turn <- struct{}{}:
	case <-ending: // the connections end too
		return
	}
	hash, known := g.users[user]
	if !known { // it takes as long, so that the time does not tell which users exist
		for _, hash = range g.users {
			break
		}
	}
	right := g.matches(hash, password) && known
	<-g.turn
	g.mu.Lock()
	c := g.checks[key]
	delete(g.checks, key)
	if right {
		g.right[user] = sha256.Sum256([]byte(password))
	} else {
		if len(g.wrong) >= wrongMost {
			clear(g.wrong)
		}
		g.wrong[key] = true
	}
	g.mu.Unlock()
	for _, tell := range c.tell {
		tell(right)
	}
}

// prove has the password of a request checked, before it goes on to the site's file or worker.
func (g *Guard) prove(x *exchange, file Presence, path []byte) {
	c, life := x.c, x.life
	if !g.ask(&c.s.scratch.login, x.about.client.Addr(), c.s.e, func(right bool) {
		c.s.loop.Run(func() {
			if x.life != life {
				return
			}
			if right {
				x.start(file, path)
			} else {
				x.fail(&http1.Refusal{Status: 401, Why: wrongPassword})
			}
			c.wake()
		})
	}) {
		x.fail(&http1.Refusal{Status: 503, Why: textPasswords})
	}
}
