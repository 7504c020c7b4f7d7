package web

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay"
)

// In these topologies, connections still end in a process that an upgrade has replaced: the clients' own, or the streams of a peer.
const (
	upgraded     topology = "upgraded"
	upgradedPeer topology = "upgraded peer"
)

func (at topology) upgradedSite(t *testing.T, routes []Route) *site {
	t.Helper()
	s := map[topology]topology{upgraded: local, upgradedPeer: remote}[at].site(t, routes...)
	current := s.workerSide()

	former := newSite(t, current.name, Route{Hosts: []string{"outdated.test"}, Site: &Site{App: "outdated"}})
	former.e.successor.Store(new(DialFunc(current.acceptPredecessor))) // HandOver would also end the connections that the tests reuse
	current.former.Store(former.e)
	return s
}

// acceptPredecessor implements DialFunc.
func (s *site) acceptPredecessor() (relay.Side, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return relay.Side{}, err
	}

	s.open.Add(1)
	s.e.Serve(Incoming{Side: relay.Side{FD: fds[0]}, Peer: s.name, OnClose: func() { s.open.Add(-1) }})
	return relay.Side{FD: fds[1]}, nil
}

// The former process knows neither the site nor its workers, so all that these tests see is the successor's doing.
func TestSitesThroughAFormerProcess(t *testing.T) {
	for _, name := range []string{
		"AnswersWithoutCR", "Compress", "CookieFollowsTheClient", "EarlyHintsNeedHTTP2", "EndedEventStreamFails",
		"EndedWebSocketLosesNoMessage", "EnvelopesInBodies", "GRPCStreams", "LargeBodies", "LargestHeadsAreServed",
		"OtherPortOfAGRPCAppSpeaksHTTP1", "OwnErrorsGetTheSitesPage", "PasswordOnAKeptConnection", "RefusedUploadMayFinish",
		"RulesAtAnAppsOwnPort", "StatusOfACallIsKept", "WorkersGetAProxyHeader",
	} {
		for _, at := range []topology{upgraded, upgradedPeer} {
			t.Run(name+"/"+string(at), func(t *testing.T) { siteTests[name](t, at) })
		}
	}
}

func TestRequestWaitsForTheSuccessor(t *testing.T) {
	current, former := newSite(t, "a"), newSite(t, "a")
	current.worker("w", hello)
	var dials atomic.Int64
	former.e.HandOver(func() (relay.Side, error) {
		if dials.Add(1) <= 2*maxTries {
			return relay.Side{}, errors.New("it has not started yet")
		}
		return current.acceptPredecessor()
	})

	got := former.fetch("POST / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 5\r\n\r\norder")
	if !strings.HasSuffix(got, "POST / shop.test for 127.0.0.1: order") || !strings.Contains(got, "Connection: close") {
		t.Errorf("%q", got)
	}
}

// A long poll from before the upgrade loses its worker, and the only other one is on a server of which the former process knows nothing.
func TestSuccessorPlacesARepeatedRequest(t *testing.T) {
	current, former := remote.site(t), newSite(t, "a")
	current.worker("new", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "moved") })
	hasArrived := make(chan struct{})
	former.worker("old", func(_ http.ResponseWriter, r *http.Request) {
		close(hasArrived)
		<-r.Context().Done()
	})

	var upgrade sync.WaitGroup
	defer upgrade.Wait()
	upgrade.Go(func() {
		<-hasArrived
		former.e.HandOver(current.acceptPredecessor)
		former.e.CutWorker("old")
	})

	if got := former.fetch("GET / HTTP/1.1\r\n" + shopEnd); !strings.HasSuffix(got, "moved") {
		t.Errorf("%q", got)
	}
}

func TestOnlyAPredecessorNamesAVisitor(t *testing.T) {
	const forged = "GET / HTTP/1.1\r\n" + headerVisitor + ": eyJjbGllbnQiOiIxOTIuMC4yLjY6MSJ9\r\n" + shopEnd // {"client":"192.0.2.6:1"}
	for _, at := range []topology{local, remote, upgraded} {
		t.Run(string(at), func(t *testing.T) {
			s := at.site(t)
			s.worker("w", hello)
			if got := s.fetch(forged); !strings.HasSuffix(got, "for 127.0.0.1: ") {
				t.Errorf("%q", got)
			}
		})
	}
}
