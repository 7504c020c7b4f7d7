package random

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"time"
)

// workerIdentity is the first line of every worker's response.
type workerIdentity struct {
	App     string `json:"app"`
	Version string `json:"version"`
	Secret  string `json:"secret"`
	Node    string `json:"node"`
	PID     int    `json:"pid"`
}

// checkIdentity checks the app, secret and version in the first line of a response.
func (v visit) checkIdentity(line []byte) error {
	var id workerIdentity
	if err := json.Unmarshal(line, &id); err != nil {
		return fmt.Errorf("%w in %q", err, line)
	}
	switch {
	case id.App != v.app:
		return fmt.Errorf("%s answered", id.App)
	case id.Secret != secret:
		return fmt.Errorf("the worker has the secret %q", id.Secret)
	case !v.acceptsVersion(id.Version):
		return fmt.Errorf("process %d on %s answered with version %s", id.PID, id.Node, id.Version)
	}
	return nil
}

func (v visit) addr() string {
	return net.JoinHostPort(v.clients.addrs[v.server], fmt.Sprint(v.to.port))
}

func (v visit) scheme() string {
	if v.to.kind == mutualTLS {
		return "https://"
	}
	return "http://"
}

// visitProxyProto sends a request preceded by a PROXY protocol header.
func visitProxyProto(v visit) error {
	c, err := v.clients.lab.DialContext(context.Background(), "tcp", v.addr())
	if err != nil {
		return err
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(clientTimeout))
	_, err = fmt.Fprintf(c, "PROXY TCP4 203.0.113.7 203.0.113.8 4711 80\r\nGET / HTTP/1.1\r\nHost: app\r\nConnection: close\r\n\r\n")
	v.markSent()
	if err != nil {
		return err
	}
	res, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(res.Body)
	line, _, _ := bytes.Cut(raw, []byte("\n"))
	return errors.Join(err, v.checkIdentity(line))
}

// visitHTTP sends a request and checks that the response is complete.
func visitHTTP(v visit) error {
	raw, err := v.get(fmt.Sprintf("/?ms=%d", v.delay.Milliseconds()))
	if err != nil {
		return err
	}
	line, end, _ := bytes.Cut(raw, []byte("\n"))
	if string(end) != "end\n" {
		return fmt.Errorf("answered %.200q", raw)
	}
	return v.checkIdentity(line)
}

// session holds a client's state from its previous response.
type session struct {
	cookie string
	pid    int // worker that responded; 0 = none yet
}

// visitSticky sends a request that should reach the same worker as the previous one.
func visitSticky(v visit) error {
	line, err := v.get("/")
	if err != nil {
		return err
	}
	line, _, _ = bytes.Cut(line, []byte("\n"))
	if err := v.checkIdentity(line); err != nil {
		return err
	}
	var id workerIdentity
	if err := json.Unmarshal(line, &id); err != nil {
		return err
	}
	last := v.session.pid
	v.session.pid = id.PID
	if last != 0 && last != id.PID {
		return errMoved
	}
	return nil
}

// errMoved means that a sticky client reached a different worker.
var errMoved = errors.New("another worker answered")

func visitFile(v visit) error {
	raw, err := v.get("")
	if err == nil && string(raw) != helloText {
		err = fmt.Errorf("answered %.200q", raw)
	}
	return err
}

// get requests a path below the endpoint's path and returns the body.
func (v visit) get(path string) ([]byte, error) { return v.send(http.MethodGet, path, "") }

func (v visit) send(method, path, body string) ([]byte, error) {
	ctx := httptrace.WithClientTrace(context.Background(),
		&httptrace.ClientTrace{WroteRequest: func(httptrace.WroteRequestInfo) { v.markSent() }})
	req, err := http.NewRequestWithContext(ctx, method, v.scheme()+v.addr()+v.to.path+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Host = v.to.host
	if v.session.cookie != "" {
		req.Header.Set("Cookie", v.session.cookie)
	}
	res, err := v.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	for _, c := range res.Cookies() {
		v.session.cookie = c.Name + "=" + c.Value
	}
	raw, err := io.ReadAll(res.Body)
	switch {
	case err != nil:
		return nil, fmt.Errorf("after %d bytes of the answer: %w", len(raw), err)
	case res.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("status %d: %.200q", res.StatusCode, raw)
	}
	return raw, nil
}

// dialAndAsk sends a GET with further header lines on a new connection.
func (v visit) dialAndAsk(path, headers string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	c, err := v.clients.lab.DialContext(ctx, "tcp", v.addr())
	if err != nil {
		return nil, err
	}
	_ = c.SetDeadline(time.Now().Add(clientTimeout))
	_, err = fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: %s\r\n%s\r\n", path, cmp.Or(v.to.host, v.addr()), headers)
	v.markSent()
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// openWebSocket returns an upgraded connection, and the reader for it.
func (v visit) openWebSocket(path string) (net.Conn, *bufio.Reader, error) {
	c, err := v.dialAndAsk(v.to.path+path, upgradeHeaders)
	if err != nil {
		return nil, nil, err
	}
	r := bufio.NewReader(c)
	res, err := http.ReadResponse(r, nil)
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusSwitchingProtocols {
		c.Close()
		return nil, nil, fmt.Errorf("status %d", res.StatusCode)
	}
	return c, r, nil
}

// visitStream upgrades a connection and checks repeatedly that it still echoes.
func visitStream(v visit) error {
	c, r, err := v.openWebSocket("/")
	if err != nil {
		return err
	}
	defer c.Close()
	for begun, i := time.Now(), 0; time.Since(begun) < connLifetime && v.clients.ctx.Err() == nil; i++ {
		text := fmt.Sprintf("%d\n", i)
		if _, err := io.WriteString(c, text); err != nil {
			return fmt.Errorf("open for %s: %w", time.Since(begun).Round(time.Millisecond), err)
		}
		if _, err := r.ReadString('\n'); err != nil {
			return fmt.Errorf("open for %s: %w", time.Since(begun).Round(time.Millisecond), err)
		}
		time.Sleep(200 * time.Millisecond)
	}
	return nil
}

// visitUDP resends a datagram until it gets a reply, as DNS clients do.
func visitUDP(v visit) error {
	c, err := v.clients.lab.DialContext(context.Background(), "udp", v.addr())
	if err != nil {
		return err
	}
	defer c.Close()
	query := fmt.Sprintf("%d", time.Now().UnixNano())
	buf := make([]byte, 2048)
	for range 10 {
		_, _ = c.Write([]byte(query)) // a refusal refers to the previous datagram
		_ = c.SetReadDeadline(time.Now().Add(500 * time.Millisecond))
		v.markSent()
		for {
			n, err := c.Read(buf)
			if err != nil {
				break
			}
			if text, line, ok := strings.Cut(string(buf[:n]), " "); ok && text == query {
				return v.checkIdentity([]byte(line))
			}
		}
	}
	return errors.New("ten datagrams had no answer")
}
