package tcp

import (
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// logLimiter lets one line a second through.
type logLimiter struct {
	mu   sync.Mutex
	last time.Time
	held int
}

func (g *logLimiter) warn(log hclog.Logger, msg string, kv ...any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.last) < time.Second {
		g.held++
		return
	}
	log.Warn(msg, append(kv, "count", g.held+1)...)
	g.last, g.held = time.Now(), 0
}
