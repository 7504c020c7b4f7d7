package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/term"
)

const (
	requestRate    = 20 // per second
	requestTimeout = 5 * time.Second
)

// request is what a visitor asks for, and the answer that the shop is built to give.
type request struct {
	method string
	path   string
	status int
	text   string // is in the body
}

// chooseRequest returns the nth request. The coupon is rare and regular, so that chance never makes a good release look worse.
func chooseRequest(n int) request {
	switch {
	case n%200 == 10:
		return request{http.MethodPost, "/coupon?code=TEATIME", http.StatusInternalServerError, "Coupons are out of order"}
	case n%50 == 1:
		return request{http.MethodGet, "/search?q=black", http.StatusOK, "Assam"}
	case n%25 == 2:
		return request{http.MethodPost, "/checkout", http.StatusOK, "Thank you"}
	}
	usual := []request{
		{http.MethodGet, "/", http.StatusOK, "Add to cart"},
		{http.MethodGet, fmt.Sprint("/products/", 1+rand.N(6)), http.StatusOK, "Add to cart"},
		{http.MethodGet, "/cart", http.StatusOK, "Your cart"},
		{http.MethodGet, "/style.css", http.StatusOK, "#banner"},
	}
	return usual[rand.N(len(usual))]
}

// visitors sends requests to the shop, and counts each one when it has ended.
type visitors struct {
	url string
	// Each request gets a new connection, because net/http repeats a request that fails on a reused one, which would hide its loss.
	transport http.RoundTripper

	answered atomic.Int64
	failed   atomic.Int64 // on purpose
	lost     atomic.Int64
}

func newVisitors(url string) *visitors {
	return &visitors{url: url, transport: &http.Transport{DisableKeepAlives: true}}
}

// run sends requests and prints the counter until ctx ends. Its pace does not depend on the answers, so an outage counts in full.
func (v *visitors) run(ctx context.Context) {
	lineEnd := "\n"
	if term.IsTerminal(int(os.Stdout.Fd())) {
		lineEnd = "\r"
	}
	var requests sync.WaitGroup
	tick := time.Tick(time.Second / requestRate)
	for n := 0; ctx.Err() == nil; n++ {
		// Ctrl-C lets open requests finish, or they would count as lost.
		requests.Go(func() { v.visit(context.WithoutCancel(ctx), chooseRequest(n)) })
		if n%(requestRate/2) == 0 {
			fmt.Print(v.counter(), lineEnd)
		}
		<-tick
	}
	requests.Wait()
	fmt.Print("\r", v.counter(), "\n") // over the terminal's ^C
}

func (v *visitors) counter() string {
	return fmt.Sprintf("requests: %d answered, %d failed on purpose, %d lost", v.answered.Load(), v.failed.Load(), v.lost.Load())
}

func (v *visitors) visit(ctx context.Context, r request) {
	status, body, err := v.send(ctx, r)
	switch {
	case err != nil || status != r.status || !strings.Contains(body, r.text):
		v.lost.Add(1)
	case status == http.StatusOK:
		v.answered.Add(1)
	default:
		v.failed.Add(1)
	}
}

func (v *visitors) send(ctx context.Context, r request) (status int, body string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, r.method, v.url+r.path, nil)
	if err != nil {
		return 0, "", err
	}
	req.Header.Set("Cookie", "cart=1.4")
	res, err := v.transport.RoundTrip(req)
	if err != nil {
		return 0, "", err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return res.StatusCode, string(text), err
}
