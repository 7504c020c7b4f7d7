package traffic

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// ListSuspiciousSites returns healthy sites that look like incidents.
func ListSuspiciousSites() []Site {
	const s = time.Second
	r := rand.New(rand.NewPCG(1, 4))
	repeatAt := func(rate float64, from, to time.Duration, next func(*rand.Rand) Request) (out []Request) {
		gap := time.Duration(float64(s) / rate)
		for at := from; at < to; at += randExp(gap, r) {
			request := next(r)
			request.At, request.Client = at, cmp.Or(request.Client, 2+r.IntN(visitors))
			request.Ingress = request.Client % Servers
			out = append(out, request)
		}
		return out
	}
	missAtTimes := func(r *rand.Rand) Request {
		return withID(Request{Path: "/products/", Query: 10 * ms, Wait: time.Duration(r.IntN(10)/9) * 1500 * ms})(r)
	}
	page := withID(Request{Path: "/products/"})
	post := func(path string, wait time.Duration) func(*rand.Rand) Request {
		return repeat(Request{Path: path, IsPost: true, Wait: wait})
	}
	pause := func(path string) func(*rand.Rand) Request {
		return repeat(Request{Path: path, IsPost: true, Upload: 12 * s, Client: 1})
	}
	front := repeat(Request{Path: "/", Block: 200 * ms})
	bigImport := Request{At: 4 * s, Path: "/import", IsPost: true, Block: 1400 * ms, Client: 1}
	secondImport := bigImport
	secondImport.At, secondImport.Block = 6*s, 1401*ms
	sites := []Site{
		{Name: "a chat beside a latency tail", Workers: 6, Requests: slices.Concat(
			repeatAt(60, 0, 16*s, missAtTimes), repeatAt(40, 5*s, 16*s, post("/chat", 3*s)))},
		{Name: "paused uploads", Workers: 2, Requests: slices.Concat(
			repeatAt(20, 0, 16*s, page), repeatAt(5, 0, 16*s, post("/cart", 0)), repeatAt(3, 0, 16*s, post("/checkout", 400*ms)),
			repeatAt(100, 4*s, 4300*ms, pause("/checkout")), repeatAt(100, 5*s, 5100*ms, pause("/cart")))},
		{Name: "a hot page after its peak", Workers: 2, Requests: slices.Concat(
			repeatAt(30, 0, 20*s, repeat(Request{Path: "/app.js"})), repeatAt(15, 2*s, 4*s, front), repeatAt(7.5, 4*s, 20*s, front))},
		{Name: "two slow imports", Workers: 1, Requests: slices.Concat(
			repeatAt(20, 0, 12*s, page), repeatAt(2, 0, 12*s, post("/import", 300*ms)), []Request{bigImport, secondImport})},
	}
	for _, site := range sites {
		slices.SortFunc(site.Requests, func(a, b Request) int { return cmp.Compare(a.At, b.At) })
	}
	return sites
}
