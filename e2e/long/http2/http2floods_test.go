package http2

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

func http2Floods() map[string]suite.FloodStep {
	const get = "\x82\x87\x04\x04/big\x01\x09shop.test"
	const whole = http2.FlagHeadersEndHeaders | http2.FlagHeadersEndStream
	bomb := get + "\x40\x01x\x7f\x81\x17" + strings.Repeat("x", 3072) + strings.Repeat("\xbe", 10000)
	headers := func(f *http2.Framer, id uint32, flags http2.Flags, block string) error {
		return f.WriteRawFrame(http2.FrameHeaders, flags, id, []byte(block))
	}
	emptyAfterHeaders := func(flags http2.Flags, kind http2.FrameType) suite.FloodStep {
		return func(f *http2.Framer, id uint32) error {
			if id == 1 {
				return headers(f, 1, flags, get)
			}
			return f.WriteRawFrame(kind, 0, 1, nil)
		}
	}
	return map[string]suite.FloodStep{
		"rapid reset": func(f *http2.Framer, id uint32) error {
			return errors.Join(headers(f, id, whole, get), f.WriteRSTStream(id, http2.ErrCodeCancel))
		},
		"MadeYouReset": func(f *http2.Framer, id uint32) error {
			return errors.Join(headers(f, id, whole, get), f.WriteWindowUpdate(id, 1<<31-1))
		},
		"zero windows": func(f *http2.Framer, id uint32) error {
			return errors.Join(f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize}), headers(f, id, whole, get))
		},
		"CONTINUATION": emptyAfterHeaders(0, http2.FrameContinuation),
		"empty frames": emptyAfterHeaders(http2.FlagHeadersEndHeaders, http2.FrameData),
		"settings":     func(f *http2.Framer, _ uint32) error { return f.WriteSettings() },
		"ping":         func(f *http2.Framer, _ uint32) error { return f.WritePing(false, [8]byte{}) },
		"header bombs": func(f *http2.Framer, id uint32) error { return headers(f, id, whole, bomb) },
	}
}

// requestTimes sends 500 requests a second, one after the other.
func requestTimes(t *testing.T, client *http.Client, url string, count int) (all []time.Duration) {
	t.Helper()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for range count {
		<-tick.C
		begun := time.Now()
		if _, err := lab.Get(client, url); err != nil {
			t.Error(err)
		}
		all = append(all, time.Since(begun))
	}
	return all
}

// The test reports a well-behaved client's p99 during floods. Phases with and without a flood alternate, because even an idle machine's p99
// varies severalfold from one second to the next.
func TestHTTP2Floods(t *testing.T) {
	needClients(t, "curl")
	lab.Alone(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.GOMAXPROCS(runtime.NumCPU() + 4) // the measured client must not wait for a flooding goroutine
	s := suite.NewTLSSite(t, lab.New(t, 1), "browser.js")
	n, client := s.Nodes[0], lab.OverHTTP2(s.Client())
	measure := func() []time.Duration { return requestTimes(t, client, "https://"+n.IP, 600) }
	measure() // the workers warm up
	memory, closed := n.Usage().RSS, int64(0)
	for name, step := range http2Floods() {
		t.Run(name, func(t *testing.T) {
			var quiet, flooded []time.Duration
			before := closed
			for range 4 {
				quiet = append(quiet, measure()...)
				closed += s.WhileFlooded(t, step, func() {
					flooded = append(flooded, measure()...)
					if grown := (n.Usage().RSS - memory) >> 20; grown > 32 {
						t.Errorf("%d MB more memory", grown)
					}
				})
			}
			with, without := traffic.Percentile(flooded, 99), traffic.Percentile(quiet, 99)
			t.Logf("p99 %s, %.2f times that without the flood; %d connections closed; %d MB more memory",
				with, float64(with)/float64(without), closed-before, (n.Usage().RSS-memory)>>20)
		})
	}
	out, err := n.Command("curl", "-s", "--noproxy", "*", n.URL(7947, "/metrics")).Output()
	if want := fmt.Sprintf("http2_floods_total %d\n", closed); err != nil || !strings.Contains(string(out), want) {
		t.Errorf("no %q in the metrics: %v\n%s", want, err, regexp.MustCompile(`(?m)^\w*http2.*`).FindAll(out, -1))
	}
}
