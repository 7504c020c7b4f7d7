package assets

import (
	"maps"
	"sync"
	"sync/atomic"
	"weak"

	"meshnode/store/spec"
)

// idleFlags tell the engine which sites need no look at their assets. A flag lives for as long as a table of sites has it.
type idleFlags struct {
	mu    sync.Mutex // guards byApp, and orders the writes of each flag
	byApp map[string]weak.Pointer[atomic.Bool]
}

// Idle implements files.Assets.
func (k *Keeper) Idle(app string) *atomic.Bool {
	k.idle.mu.Lock()
	defer k.idle.mu.Unlock()
	flag := k.idle.byApp[app].Value()
	if flag != nil {
		return flag
	}
	if k.idle.byApp == nil {
		k.idle.byApp = make(map[string]weak.Pointer[atomic.Bool])
	}
	if len(k.idle.byApp) >= 2*spec.MaxApps {
		maps.DeleteFunc(k.idle.byApp, func(_ string, p weak.Pointer[atomic.Bool]) bool { return p.Value() == nil })
	}
	flag = new(atomic.Bool)
	flag.Store(k.tableOf(app).isIdle())
	k.idle.byApp[app] = weak.Make(flag)
	return flag
}

// updateIdle follows a new table of an app.
func (k *Keeper) updateIdle(app string) {
	k.idle.mu.Lock()
	defer k.idle.mu.Unlock()
	if flag := k.idle.byApp[app].Value(); flag != nil {
		flag.Store(k.tableOf(app).isIdle())
	}
}
