package serves

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/node/host/processes/tool"
)

func TestChecks(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/primary", func(http.ResponseWriter, *http.Request) {})
	mux.Handle("/moved", http.RedirectHandler("/primary", http.StatusFound))
	mux.HandleFunc("/broken", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	server := httptest.NewServer(mux)
	defer server.Close()
	secure := httptest.NewTLSServer(mux)
	defer secure.Close()
	addr := server.Listener.Addr().String()
	listensOn := func(host string) func() []netip.AddrPort {
		at := netip.MustParseAddrPort(strings.Replace(addr, "127.0.0.1", host, 1))
		return func() []netip.AddrPort { return []netip.AddrPort{at} }
	}
	run := tool.Evaluation{Env: []string{"PORT=7"}, Time: time.Minute}
	for i, c := range []struct {
		check      Check
		want       string
		unanswered bool
	}{
		{NewTCPCheck(addr, nil), "<nil>", false},
		{NewTCPCheck(addr, listensOn("127.0.0.2")), "<nil>", false},
		{NewTCPCheck(addr, listensOn("127.0.0.1")), "leads back", false},
		{NewTCPCheck(addr, listensOn("[::]")), "leads back", false},
		{NewURLCheck(server.URL + "/primary"), "<nil>", false},
		{NewURLCheck(server.URL + "/moved"), "returned status 302", false},
		{NewURLCheck("http://ann:secret@" + addr + "/other"), "returned status 404", false},
		{NewURLCheck("http://ann:secret@" + addr + "/broken"), "no answer", true},
		{NewURLCheck(secure.URL + "/primary"), "curl -fsk", true},
		{NewCommandCheck("test $PORT = 7", "", run), "<nil>", false},
		{NewCommandCheck("echo out; echo err >&2; exit 3", "", run), "code 3: err", false},
		{NewCommandCheck("no-such-client | grep -q yes", "", run), "not found", true},
		{NewCommandCheck("echo 'Could not connect to Redis at 127.0.0.1:26379' >&2; false", "", run), "Could not connect", true},
		{NewCommandCheck("cat no-such-file", "", run), "code 1", false},
		{NewCommandCheck("kill -9 $$", "", run), "a signal", true},
		{NewCommandCheck("yes", "", run), "more than 65536 bytes", true},
	} {
		err := c.check(t.Context())
		got := fmt.Sprint(err)
		if !strings.Contains(got, c.want) || strings.Contains(got, "secret") || errors.Is(err, errInconclusive) != c.unanswered {
			t.Errorf("check %d: got %s, want %s", i, got, c.want)
		}
	}
}

func TestCommandOfAnotherUserCannotGainPrivileges(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root")
	}
	run := tool.Evaluation{Dir: "/", Time: time.Minute, User: &syscall.Credential{Uid: 65534, Gid: 65534}}
	if err := NewCommandCheck(`test $(id -u) = 65534 && grep -q 'NoNewPrivs:.1' /proc/self/status`, "", run)(t.Context()); err != nil {
		t.Error(err)
	}
}

// MySQL logs each connection that does not log in, and blocks a host after 100 of them.
func TestProgramDoesNotSeeTCPChecks(t *testing.T) {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	const checks = 20
	for range checks {
		if err := NewTCPCheck(l.Addr().String(), nil)(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	last, err := net.Dial("tcp4", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer last.Close()
	for range checks / 2 { // the kernel completes a handshake if this process stalls during a check
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if conn.Close(); conn.RemoteAddr().String() == last.LocalAddr().String() {
			return
		}
	}
	t.Error("the program accepted the checks' connections")
}

// Redis at its client limit sends an error and closes, and redis-cli prints that error like a normal reply.
func TestCommandOfAFullProgramHasNoAnswer(t *testing.T) {
	for _, full := range []bool{true, false} {
		server := httptest.NewUnstartedServer(http.NotFoundHandler())
		server.Config.ConnState = func(conn net.Conn, state http.ConnState) {
			if full && state == http.StateNew {
				fmt.Fprint(conn, "-ERR max number of clients reached\r\n")
				conn.Close()
			}
		}
		server.Start()
		defer server.Close()
		check := NewCommandCheck("mkdir once 2>/dev/null", server.Listener.Addr().String(),
			tool.Evaluation{Dir: t.TempDir(), Time: time.Minute})
		if first, second := check(t.Context()), check(t.Context()); first != nil || second == nil || isDefiniteNo(second) == full {
			t.Errorf("full %v: %v, then %v", full, first, second)
		}
	}
}
