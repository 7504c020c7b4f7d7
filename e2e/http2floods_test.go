package e2e

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/sys/unix"

	"meshnode/e2e/lab"
)

// floodStep writes the frames for one stream ID.
type floodStep func(f *http2.Framer, id uint32) error

func http2Floods() map[string]floodStep {
	const get = "\x82\x87\x04\x04/big\x01\x09shop.test"
	const whole = http2.FlagHeadersEndHeaders | http2.FlagHeadersEndStream
	bomb := get + "\x40\x01x\x7f\x81\x17" + strings.Repeat("x", 3072) + strings.Repeat("\xbe", 10000)
	head := func(f *http2.Framer, id uint32, flags http2.Flags, block string) error {
		return f.WriteRawFrame(http2.FrameHeaders, flags, id, []byte(block))
	}
	emptyAfterHead := func(flags http2.Flags, kind http2.FrameType) floodStep {
		return func(f *http2.Framer, id uint32) error {
			if id == 1 {
				return head(f, 1, flags, get)
			}
			return f.WriteRawFrame(kind, 0, 1, nil)
		}
	}
	return map[string]floodStep{
		"rapid reset": func(f *http2.Framer, id uint32) error {
			return errors.Join(head(f, id, whole, get), f.WriteRSTStream(id, http2.ErrCodeCancel))
		},
		"MadeYouReset": func(f *http2.Framer, id uint32) error {
			return errors.Join(head(f, id, whole, get), f.WriteWindowUpdate(id, 1<<31-1))
		},
		"zero windows": func(f *http2.Framer, id uint32) error {
			return errors.Join(f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize}), head(f, id, whole, get))
		},
		"CONTINUATION": emptyAfterHead(0, http2.FrameContinuation),
		"empty frames": emptyAfterHead(http2.FlagHeadersEndHeaders, http2.FrameData),
		"settings":     func(f *http2.Framer, _ uint32) error { return f.WriteSettings() },
		"ping":         func(f *http2.Framer, _ uint32) error { return f.WritePing(false, [8]byte{}) },
		"header bombs": func(f *http2.Framer, id uint32) error { return head(f, id, whole, bomb) },
	}
}

// flood sends frames until the server closes the connection.
func (s tlsSite) flood(step floodStep) error {
	raw, err := s.lab.Dial(s.nodes[0].IP+":443", time.Now().Add(20*time.Second))
	if err != nil {
		return err
	}
	defer raw.Close()
	// A small buffer keeps this process from using the CPU for frames that never leave it.
	err = errors.Join(raw.SetDeadline(time.Now().Add(20*time.Second)), raw.(*net.TCPConn).SetWriteBuffer(32<<10))
	w := bufio.NewWriterSize(tls.Client(raw, &tls.Config{RootCAs: s.roots, ServerName: "shop.test", NextProtos: []string{"h2"}}), 16<<10)
	_, _ = w.WriteString(http2.ClientPreface) // it stays in the buffer
	f := http2.NewFramer(w, nil)
	err = errors.Join(err, f.WriteSettings())
	for id := uint32(1); err == nil; id += 2 {
		err = step(f, id)
	}
	if errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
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

// whileFlooded calls f while four clients flood the site. They reconnect whenever they are cut off, and it returns how
// often that was.
func (s tlsSite) whileFlooded(t *testing.T, step floodStep, f func()) int64 {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var floods sync.WaitGroup
	var closed atomic.Int64
	for range 4 {
		floods.Go(func() {
			// A real flood comes from another machine. These clients take only the CPU time that the others leave.
			runtime.LockOSThread() // the thread ends with the goroutine
			if err := unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_IDLE}, 0); err != nil {
				t.Error(err)
			}
			for ; ctx.Err() == nil; closed.Add(1) {
				if err := s.flood(step); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	f()
	stop()
	floods.Wait()
	return closed.Load()
}

// The test reports another client's p99. Phases with and without a flood alternate, because the p99 of an idle machine
// changes severalfold from one second to the next.
func TestHTTP2Floods(t *testing.T) {
	onlyHTTP2Suite(t)
	lab.Alone(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.GOMAXPROCS(runtime.NumCPU() + 4) // the measured client must not wait for a flooding goroutine
	s := newTLSSite(t, lab.New(t, 1), "browser.js")
	n, client := s.nodes[0], lab.OverHTTP2(s.client())
	ask := func() []time.Duration { return requestTimes(t, client, "https://"+n.IP, 600) }
	ask() // the workers warm up
	memory, closed := n.Usage().RSS, int64(0)
	for name, step := range http2Floods() {
		t.Run(name, func(t *testing.T) {
			var quiet, flooded []time.Duration
			before := closed
			for range 4 {
				quiet = append(quiet, ask()...)
				closed += s.whileFlooded(t, step, func() {
					flooded = append(flooded, ask()...)
					if grown := (n.Usage().RSS - memory) >> 20; grown > 32 {
						t.Errorf("%d MB more memory", grown)
					}
				})
			}
			with, without := percentileOf(flooded, 99), percentileOf(quiet, 99)
			t.Logf("p99 %s, %.2f times that without the flood; %d connections closed; %d MB more memory",
				with, float64(with)/float64(without), closed-before, (n.Usage().RSS-memory)>>20)
		})
	}
	out, err := n.Command("curl", "-s", "--noproxy", "*", n.URL(7947, "/metrics")).Output()
	if want := fmt.Sprintf("http2_floods_total %d\n", closed); err != nil || !strings.Contains(string(out), want) {
		t.Errorf("no %q in the metrics: %v\n%s", want, err, regexp.MustCompile(`(?m)^\w*http2.*`).FindAll(out, -1))
	}
}
