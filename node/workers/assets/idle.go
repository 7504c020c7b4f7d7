package assets

import (
	"maps"
	"sync"
	"sync/atomic"
	"weak"

	"meshnode/store/spec"
)

// idleFlags let the HTTP engine skip asset lookups for sites that need none. A flag lives as long as a route table references it.
type idleFlags struct {
	mu    sync.Mutex // guards byApp, and orders the writes of each flag
	byApp map[string]weak.Pointer[atomic.Bool]
}

// SingleRelease implements files.Assets. The flag is true while the app has no assets of other releases to serve.
func (mgr *Manager) SingleRelease(app string) *atomic.Bool {
	mgr.idle.mu.Lock()
	defer mgr.idle.mu.Unlock()
	flag := mgr.idle.byApp[app].Value()
	if flag != nil {
		return flag
	}
	if mgr.idle.byApp == nil {
		mgr.idle.byApp = make(map[string]weak.Pointer[atomic.Bool])
	}
	if len(mgr.idle.byApp) >= 2*spec.MaxApps {
		maps.DeleteFunc(mgr.idle.byApp, func(_ string, p weak.Pointer[atomic.Bool]) bool { return p.Value() == nil })
	}
	flag = new(atomic.Bool)
	flag.Store(mgr.tableOf(app).isIdle())
	mgr.idle.byApp[app] = weak.Make(flag)
	return flag
}

func (mgr *Manager) refreshIdleFlag(app string) {
	mgr.idle.mu.Lock()
	defer mgr.idle.mu.Unlock()
	if flag := mgr.idle.byApp[app].Value(); flag != nil {
		flag.Store(mgr.tableOf(app).isIdle())
	}
}
