package confine

import (
	"hash/crc32"
	"maps"
	"math"
	"time"
)

const (
	maxRoutes = 512
	// slowTime divides quick requests from slow ones.
	slowTime = 250 * time.Millisecond
	// heavyTime is longer than the 100 ms between the reports of an idle event loop.
	heavyTime = 150 * time.Millisecond
	// minSamples is how many quick responses show that a route works.
	minSamples = 5

	shortMemory, middleMemory, longMemory = time.Second, 10 * time.Second, time.Minute
)

// route is what the workers of this server have shown about one route.
type route struct {
	id        uint32
	isSection bool // it stands for the routes of a section that were seen only once
	open      int
	isVictim  bool // in an experiment, which compares it with what was usual before

	samples    int
	usual      time.Duration // until the response begins
	cost       time.Duration // for which a request keeps its worker from others
	heavyShare float64       // of the requests that block the event loop for heavyTime

	// These counts fade with shortMemory, or with longMemory.
	startsNow, arrivalsNow float64
	starts, quick          float64

	bearable     map[*route]peak // the most requests of each route that one of its own has overtaken
	unwellAt     time.Time       // start of a request that was late with no crowd ahead of it
	harmlessOpen float64         // mean number of open requests while there were no victims
	slowSince    time.Time       // start of its oldest request, while none is quick
	lastOnTime   time.Time       // start of the newest request that was answered in the usual time

	floodKey     string // under which its demand is reported
	floodedAt    time.Time
	client, host majority
}

func newRoute(id uint32, isSection bool) *route {
	return &route{id: id, isSection: isSection, bearable: make(map[*route]peak)}
}

func (r *route) lateTime() time.Duration { return 4*r.usual + 100*time.Millisecond }

func (r *route) works() bool { return !r.isSection && r.quick >= minSamples }

func (r *route) addSample(startedAt time.Time, took, cost time.Duration, isHeavy bool) {
	const usualSamples, costSamples = 64, 8
	if r.samples > 0 && took >= r.lateTime() {
		took = r.lateTime() // an incident must not become the usual at once
	} else if startedAt.After(r.lastOnTime) {
		r.lastOnTime = startedAt
	}
	r.samples++
	weight := 1 / float64(min(r.samples, costSamples))
	if !r.isVictim {
		r.usual += time.Duration(float64(took-r.usual) / float64(min(r.samples, usualSamples)))
	}
	r.cost += time.Duration(weight * float64(cost-r.cost))
	r.heavyShare *= 1 - weight
	if isHeavy {
		r.heavyShare += weight
	} else if r.heavyShare < 0.001 { // it would shrink to a subnormal number, which CPUs multiply slowly
		r.heavyShare = 0
	}
}

// routeTable gives a route its own entry at the second sight, so that paths with names in them do not fill it.
type routeTable struct {
	byName   map[string]*route
	seen     *[1024]uint32
	rest     route // for all routes that find no room
	name     []byte
	overflow uint64

	quick, quickNow float64 // of all routes
}

func (t *routeTable) findRoute(r *Request) *route {
	name, section := r.appendRoute(t.name[:0])
	t.name = name
	found := t.byName[string(name)]
	if found != nil {
		return found
	}
	if t.byName == nil {
		t.byName, t.seen, t.rest = make(map[string]*route), new([1024]uint32), *newRoute(0, true)
		t.byName[""] = &t.rest
	}
	id := crc32.ChecksumIEEE(name)
	seen := &t.seen[id%uint32(len(t.seen))]
	isFirstSight := *seen != id
	*seen = id
	if isFirstSight {
		name = append(name[:section], '*')
		found = t.byName[string(name)]
	}
	switch {
	case found != nil:
	case len(t.byName) >= maxRoutes:
		t.overflow++
		found = &t.rest
	default:
		found = newRoute(id, isFirstSight)
		t.byName[string(name)] = found
	}
	return found
}

// isMain reports whether a route is so much of the site that a part of the workers could not serve it.
func (t *routeTable) isMain(r *route) bool { return r.quick >= minSamples && r.quick > t.quick/3 }

// hasQuickTraffic reports whether there are requests to protect.
func (t *routeTable) hasQuickTraffic() bool { return t.quickNow >= 3 }

func fadeFactor(elapsed, memory time.Duration) float64 {
	return math.Exp(-float64(elapsed) / float64(memory))
}

func (t *routeTable) fade(elapsed time.Duration, isCalm bool) {
	short, middle, long := fadeFactor(elapsed, shortMemory), fadeFactor(elapsed, middleMemory), fadeFactor(elapsed, longMemory)
	calm := fadeFactor(elapsed, 3*shortMemory)
	t.quick, t.quickNow = long*t.quick, middle*t.quickNow
	for _, r := range t.byName {
		r.startsNow, r.starts, r.quick = short*r.startsNow, long*r.starts, long*r.quick
		r.arrivalsNow *= short
		if r.open == 0 {
			r.slowSince = time.Time{}
		}
		if isCalm {
			r.harmlessOpen = calm*r.harmlessOpen + (1-calm)*float64(r.open)
		}
	}
	if len(t.byName) >= maxRoutes {
		maps.DeleteFunc(t.byName, func(_ string, r *route) bool { return r != &t.rest && r.open == 0 && r.starts < minSamples })
	}
}
