package balancing

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// A server that is told to run no workers takes connections for every app and passes all of them on; verbs work at it as anywhere.
func TestServerWithoutWorkers(t *testing.T) {
	lab.Alone(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	join := l.Host(1).IP + ":7946"
	first := l.Host(1).Start("-join", join)
	door := l.Host(2).Start("-join", join, "-no-workers")
	door.Voters(30*time.Second, 2, 1)
	door.Must("start", "-n", "web", "-i", "2", lab.App(t, "plain.js"))
	door.Must("scale", "web", "+1")
	ws, err := door.Workers()
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range ws {
		if w.Node != first.Name {
			t.Errorf("%s runs worker %s", w.Node, w.Worker)
		}
	}
	if len(ws) != 3 {
		t.Errorf("%d workers, want 3", len(ws))
	}
	by, err := lab.Many(l.Client(true), door.URL(3000, "/?ms=5"), 100, 8)
	t.Logf("100 connections to the door: %v", by)
	if err != nil {
		t.Fatal(err)
	}
	for who := range by {
		if !strings.HasPrefix(who, first.Name+"/") {
			t.Errorf("%s served a connection", who)
		}
	}
	door.Must("delete", "web")
	leavesByHTTP2(t, first, door)
}

// leavesByHTTP2 stops a server while clients of HTTP/2 have sessions that it passes on, with and without TLS: the workers of the other server ask them to leave, and
// nothing is lost.
func leavesByHTTP2(t *testing.T, first, door *lab.Node) {
	t.Helper()
	dir := lab.AppDir(t)
	key, cert := fixture.Certificate(t, dir)
	door.Must("start", "-i", "2", "-env", "KEY="+key, "-env", "CERT="+cert, "-env", "SOCKET="+filepath.Join(dir, "app.sock"), lab.App(t, "many.js"))
	suite.Ready(t, first, 2, 20*time.Second)
	args := []string{lab.App(t, "h2client.js")}
	for range 4 {
		args = append(args, door.URL(3445, ""), first.URL(3445, ""), "https"+door.URL(3444, "")[4:], "https"+first.URL(3444, "")[4:])
	}
	client := first.Command("node", args...)
	out, err := client.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := client.Start(); err != nil {
		t.Fatal(err)
	}
	defer client.Process.Kill()
	lines := bufio.NewScanner(out)
	if !lines.Scan() {
		t.Fatal("the client has ended")
	}
	begun := time.Now()
	if err := door.Stop(40 * time.Second); err != nil {
		t.Error(err)
	}
	took := time.Since(begun)
	if err := client.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if !lines.Scan() {
		t.Fatal("the client says nothing")
	}
	var got struct {
		Sent, Answered, Repeated, Left, Elsewhere int
		Failed                                    []string
	}
	if err := json.Unmarshal(lines.Bytes(), &got); err != nil {
		t.Fatalf("%v: %s", err, lines.Bytes())
	}
	_ = client.Wait()
	t.Logf("HTTP/2 through a server that stops, which took %.2f s: %+v", took.Seconds(), got)
	if got.Left < 8 || len(got.Failed) > 0 || got.Answered != got.Sent {
		t.Errorf("want 8 sessions or more that were asked to leave, and every request answered")
	}
	if took > 10*time.Second {
		t.Errorf("the stop took %s: somebody was not asked to leave", took)
	}
}

// A stopping server may pass a connection on after it has announced its stop. That client is asked to leave too. Here it is late because
// it holds back the end of its PROXY header.
func TestClientPassedOnDuringAStopIsAskedToLeave(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	join := l.Host(1).IP + ":7946"
	first := l.Host(1).Start("-join", join)
	door := l.Host(2).Start("-join", join, "-no-workers")
	door.Voters(30*time.Second, 2, 1)
	door.Must("start", "-n", "web", "-i", "1", "-proxy-protocol", "-trusted-proxy", l.ClientIP(), lab.App(t, "plain.js"))
	suite.Ready(t, first, 1, 20*time.Second)
	const headerStart, headerEnd = "PROXY TCP4 ", "192.0.2.1 192.0.2.2 4711 3000\r\n"
	early := dialAndSend(t, l, door.IP+":3000", headerStart+headerEnd)
	_, err := isLastResponse(early)
	if err != nil {
		t.Fatal(err)
	}
	late := dialAndSend(t, l, door.IP+":3000", headerStart)
	door.Signal(syscall.SIGTERM)
	awaitLastResponse(t, early)
	_, err = io.WriteString(late, headerEnd)
	if err != nil {
		t.Fatal(err)
	}
	awaitLastResponse(t, late)
}

// dialAndSend waits for the port to open.
func dialAndSend(t *testing.T, l *lab.Lab, addr, text string) (conn net.Conn) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() (err error) {
		conn, err = l.DialContext(t.Context(), "tcp", addr)
		return err
	})
	t.Cleanup(func() { conn.Close() })
	_, err := io.WriteString(conn, text)
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// isLastResponse sends a request, and reports whether its response asks the client to leave.
func isLastResponse(conn net.Conn) (bool, error) {
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	_, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: web\r\n\r\n")
	if err != nil {
		return false, fmt.Errorf("send a request: %w", err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return false, fmt.Errorf("read the response: %w", err)
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return response.Close, err
}

// awaitLastResponse sends requests until the client is asked to leave, and then leaves.
func awaitLastResponse(t *testing.T, conn net.Conn) {
	t.Helper()
	defer conn.Close()
	lab.Eventually(t, 10*time.Second, func() error {
		isLast, err := isLastResponse(conn)
		if err != nil {
			t.Fatal(err)
		}
		if !isLast {
			return errors.New("the client is not asked to leave")
		}
		return nil
	})
}
