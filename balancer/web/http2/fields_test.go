package http2

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/http2/hpack"
)

func TestFieldCacheReturnsTheFieldOfEachLine(t *testing.T) {
	var cache fieldCache
	random := rand.New(rand.NewPCG(1, 2))
	for range 20000 { // more distinct lines than the cache holds
		n := random.IntN(1000)
		value := fmt.Sprint("V", n, strings.Repeat("x", n%3*maxCachedLine/2))
		lines := fmt.Appendf(nil, "X-Name-%d:\t%s \r\nSet-Cookie: a=%d", n%7, value, n)
		got := cache.appendFields(nil, lines)
		clear(lines) // the engine uses its buffer again
		want := []hpack.HeaderField{{Name: fmt.Sprint("x-name-", n%7), Value: value}, {Name: "set-cookie", Value: fmt.Sprint("a=", n), Sensitive: true}}
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}

func TestRepeatedLinesCostNoAllocation(t *testing.T) {
	var cache fieldCache
	lines, fields := []byte("Content-Type: text/html\r\nX-Powered-By: Express\r\n"), make([]hpack.HeaderField, 0, 2)
	if n := testing.AllocsPerRun(10, func() { cache.appendFields(fields, lines) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
