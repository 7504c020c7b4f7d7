package traffic

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

const siteTime = 40 * time.Second

// SitePatience is how long the visitors of a Site wait, beyond the time for which their requests wait by themselves.
const SitePatience = 5 * time.Second

// Site is a healthy site: no protection may cost it a request.
type Site struct {
	Name     string
	Workers  int // in all, with at least two on each server
	IsSticky bool
	Requests []Request
}

// GenerateSite returns the same site for the same seed.
func GenerateSite(seed uint64) Site {
	r := rand.New(rand.NewPCG(seed, 3))
	plan := drawSite(r)
	return Site{Name: plan.describe(), Workers: plan.workers, IsSticky: plan.isSticky, Requests: plan.listRequests(r)}
}

// siteRoute is one route of a healthy site.
type siteRoute struct {
	request  Request       // with the mean of each time
	weight   float64       // its part of the requests
	startsAt time.Duration // when it becomes popular
}

// sitePlan has enough workers and database connections for its visitors, but for short bursts.
type sitePlan struct {
	workers   int
	isSticky  bool
	load      float64
	routes    []siteRoute
	tailShare float64 // of all requests wait tailTime longer
	tailTime  time.Duration
	office    float64 // share of the requests that come from one address
	hosts     int

	slowAt, slowFor, slowBy time.Duration // an upstream delays slowShare of the requests
	slowShare               float64
	burstAt, burstFor       time.Duration
	burstFactor             float64
}

func drawTime(r *rand.Rand, least, most time.Duration) time.Duration {
	return time.Duration(float64(least) * math.Pow(float64(most)/float64(least), r.Float64()))
}

func drawOne[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func drawRoutes(r *rand.Rand) []siteRoute {
	main := Request{Path: "/products/", Block: drawTime(r, 10*ms, 60*ms), Query: drawTime(r, 2*ms, 30*ms)}
	routes := []siteRoute{{request: main, weight: 1}}
	if r.IntN(6) == 0 { // an API with one route
		routes[0].request.Path, routes[0].request.IsPost = "/graphql", true
		return routes
	}
	for _, other := range []siteRoute{
		{request: Request{Path: "/app.js"}, weight: 1.5},
		{request: Request{Path: "/cart", IsPost: true, Block: 10 * ms, Query: 10 * ms}, weight: 0.3},
		{request: Request{Path: "/chat", IsPost: true, Block: ms, Wait: drawTime(r, time.Second, 8*time.Second)}, weight: 1},
		{request: Request{Path: "/checkout", IsPost: true, Block: 5 * ms, Query: 20 * ms, Wait: 400 * ms}, weight: 0.2},
		{request: Request{Path: "/report/", Block: 10 * ms, Query: drawTime(r, 300*ms, 2*time.Second)}, weight: 0.05},
		{request: Request{Path: "/export", Block: drawTime(r, 150*ms, 1200*ms)}, weight: 0.03},
		{request: Request{Path: "/", Query: 10 * ms, BlockAfter: drawTime(r, 50*ms, 250*ms)}, weight: 0.3},
		{request: Request{Path: "/upload", IsPost: true, Block: 5 * ms, Upload: drawTime(r, time.Second, 15*time.Second)}, weight: 0.3},
		{request: Request{Path: "/events", Stream: 20 * time.Second}, weight: 0.2},
	} {
		other.weight *= 0.1 + r.Float64()
		other.startsAt = drawOne(r, 0, 0, drawTime(r, 5*time.Second, 25*time.Second))
		if r.IntN(2) == 0 {
			routes = append(routes, other)
		}
	}
	return routes
}

func drawSite(r *rand.Rand) sitePlan {
	return sitePlan{workers: drawOne(r, 1, 1, 2, 2, 3, 4, 6, 6, 8, 12, 16), isSticky: r.IntN(3) == 0,
		load: min(0.1+0.85*r.Float64(), 0.85), routes: drawRoutes(r),
		tailShare: drawOne(r, 0, 0.01, 0.05, 0.1, 0.2), tailTime: drawTime(r, 300*ms, 3*time.Second),
		office: drawOne(r, 0, 0, 0, 0.6, 1), hosts: drawOne(r, 1, 1, 5),
		slowAt: drawTime(r, 8*time.Second, 28*time.Second), slowFor: drawTime(r, time.Second, 20*time.Second),
		slowBy: drawTime(r, 300*ms, 2*time.Second), slowShare: drawOne(r, 0, 0.5, 1),
		burstAt: drawTime(r, 8*time.Second, 30*time.Second), burstFor: drawTime(r, 300*ms, time.Second), burstFactor: drawOne(r, 1.0, 2, 3)}
}

// findRate returns the requests a second at which the event loops have the site's load, and the connections at most 60 % of it.
func (s sitePlan) findRate() (rate, weights float64) {
	var loop, pool float64
	for _, route := range s.routes {
		q := route.request
		weights += route.weight
		loop += route.weight * (q.Block + q.BlockAfter + overhead).Seconds()
		if q.Query > 0 {
			pool += route.weight * q.Query.Seconds() / poolSize / 0.6
		}
	}
	return s.load * float64(s.workers) * weights / max(loop, pool), weights
}

func (s sitePlan) listRequests(r *rand.Rand) (out []Request) {
	rate, weights := s.findRate()
	for _, route := range s.routes {
		gap := time.Duration(float64(time.Second) * weights / route.weight / rate)
		for at := route.startsAt + randExp(gap, r); at < siteTime; {
			out = append(out, s.drawRequest(route.request, at, r))
			step := randExp(gap, r)
			if at >= s.burstAt && at < s.burstAt+s.burstFor {
				step = time.Duration(float64(step) / s.burstFactor)
			}
			at += step
		}
	}
	slices.SortFunc(out, func(a, b Request) int { return cmp.Compare(a.At, b.At) })
	return out
}

func (s sitePlan) drawRequest(q Request, at time.Duration, r *rand.Rand) Request {
	for _, d := range []*time.Duration{&q.Block, &q.BlockAfter, &q.Query, &q.Wait, &q.Upload, &q.Stream} {
		*d = time.Duration(float64(*d) * (0.5 + r.Float64()))
	}
	if len(q.Path) > 1 && q.Path[len(q.Path)-1] == '/' {
		q = withID(q)(r)
	}
	if r.Float64() < s.tailShare {
		q.Wait += s.tailTime
	}
	if q.Query > 0 &&
		at >= s.slowAt &&
		at < s.slowAt+s.slowFor &&
		r.Float64() < s.slowShare {
		q.Wait += s.slowBy
	}
	q.At, q.Client, q.Host = at, 1+r.IntN(Clients), fmt.Sprintf("shop%d.test", r.IntN(s.hosts))
	q.Ingress, q.SharesAddress = q.Client%Servers, r.Float64() < s.office
	return q
}

func (s sitePlan) describe() string {
	text := fmt.Sprintf("%d workers at %.0f %%, sticky %v,", s.workers, 100*s.load, s.isSticky)
	for _, route := range s.routes {
		text += " " + route.request.Path
	}
	return text
}
