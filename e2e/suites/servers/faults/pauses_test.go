package faults

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// By default Node.js closes a connection after 5 s of idleness, a classic cause of 502s from proxies. Requests after pauses of about that
// length must not fail, including POSTs, which cannot be retried.
func TestPausesCostNoRequest(t *testing.T) {
	lab.Beside(t)
	bursts := 4
	if suite.Full() {
		bursts = 37
	}
	const perBurst, parallel = 2750, 128 // 500 requests a second on average
	l, nodes := suite.StartSites(t, "-path", "/", lab.App(t, "plain.js"))
	c := l.Client(false)
	suite.AwaitAllServe(t, c, nodes[0])
	sent := 0
	for range bursts {
		time.Sleep(4*time.Second + time.Duration(rand.Int64N(int64(3*time.Second))))
		var wg sync.WaitGroup
		for i := range parallel {
			wg.Go(func() {
				for k := i; k < perBurst; k += parallel {
					var err error
					if url := nodes[k%len(nodes)].URL(80, "/?ms=5"); k%2 == 0 {
						_, err = lab.Post(c, url, "a body")
					} else {
						_, err = lab.Get(c, url)
					}
					if err != nil {
						t.Errorf("after a pause: %v", err)
					}
				}
			})
		}
		wg.Wait()
		sent += perBurst
	}
	t.Logf("%d requests, half of them POST, in %d crowds with pauses of 4 to 7 s", sent, bursts)
}
