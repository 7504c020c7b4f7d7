package faults

import (
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
)

// A Node.js app as it is closes a connection that has idled for 5 s. Clients whose requests come after pauses of about that length never meet it, not even with a POST,
// which nobody may send twice: the classic 502 of a server in front.
func TestPausesCostNoRequest(t *testing.T) {
	lab.Beside(t)
	crowds := 4
	if suite.Full() {
		crowds = 37
	}
	const each, parallel = 2750, 128 // 500 a second on the average
	l, nodes := suite.StartSites(t, "-path", "/", lab.App(t, "plain.js"))
	c := l.Client(false)
	suite.AwaitAllServe(t, c, nodes[0])
	sent := 0
	for range crowds {
		time.Sleep(4*time.Second + time.Duration(rand.Int64N(int64(3*time.Second))))
		var wg sync.WaitGroup
		for i := range parallel {
			wg.Go(func() {
				for k := i; k < each; k += parallel {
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
		sent += each
	}
	t.Logf("%d requests, half of them POST, in %d crowds with pauses of 4 to 7 s", sent, crowds)
}
