package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"
)

// testListener is a loopback listener that passes its connections to a TLS terminator.
type testListener struct {
	t    *testing.T
	term *Terminator
	tcp  *net.TCPListener
}

func newTestListener(t *testing.T, term *Terminator) *testListener {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return &testListener{t, term, l}
}

// connect dials with config and returns both ends after the handshake.
func (ln *testListener) connect(config *tls.Config) (client *tls.Conn, server *Conn, clientErr, serverErr error) {
	ln.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		raw, err := ln.tcp.AcceptTCP()
		if err != nil {
			serverErr = err
			return
		}
		if server, serverErr = ln.term.Handshake(ctx, raw); serverErr != nil {
			raw.Close()
		}
	}()
	raw, err := net.DialTCP("tcp", nil, ln.tcp.Addr().(*net.TCPAddr))
	if err != nil {
		ln.t.Fatal(err)
	}
	client = tls.Client(raw, config)
	clientErr = client.HandshakeContext(ctx)
	<-done
	ln.t.Cleanup(func() { client.Close() })
	if server != nil {
		ln.t.Cleanup(func() { server.Close() })
	}
	return client, server, clientErr, serverErr
}

func TestHandshake(t *testing.T) {
	root := newRoot(t)
	term := New(Options{})
	term.table.Store(newCertTable([]*keyPair{root.pair("shop.example.com", "127.0.0.1"), root.pair("*.example.com")}))
	ln := newTestListener(t, term)
	for name, c := range map[string]struct {
		host      string
		protos    []string
		max       uint16
		refused   string // part of the client's error
		serverErr error
	}{
		"exact":                   {host: "shop.example.com", protos: []string{"h2", "http/1.1"}},
		"wildcard":                {host: "Other.Example.com"},
		"no name":                 {host: "127.0.0.1"},
		"two labels of a pattern": {host: "a.b.example.com", refused: "unrecognized name", serverErr: ErrNoCertificate},
		"unknown":                 {host: "example.net", refused: "unrecognized name", serverErr: ErrNoCertificate},
		"HTTP/2 alone":            {host: "shop.example.com", protos: []string{"h2"}},
		"HTTP/3 alone":            {host: "shop.example.com", protos: []string{"h3"}, refused: "no application protocol"},
		"TLS 1.2":                 {host: "shop.example.com", max: tls.VersionTLS12},
		"TLS 1.1":                 {host: "shop.example.com", max: tls.VersionTLS11, refused: "protocol version"},
	} {
		client, server, cerr, serr := ln.connect(&tls.Config{ServerName: c.host, RootCAs: root.pool(), NextProtos: c.protos,
			MinVersion: tls.VersionTLS10, MaxVersion: c.max})
		if c.refused != "" {
			if cerr == nil || serr == nil || !strings.Contains(cerr.Error(), c.refused) ||
				(c.serverErr != nil && !errors.Is(serr, c.serverErr)) {
				t.Errorf("%s: %v; %v", name, cerr, serr)
			}
			continue
		}
		if cerr != nil || serr != nil {
			t.Errorf("%s: %v; %v", name, cerr, serr)
			continue
		}
		want := strings.ToLower(c.host)
		if net.ParseIP(want) != nil {
			want = ""
		}
		if got := server.ServerName(); got != want {
			t.Errorf("%s: the client asked for %q, not %q", name, want, got)
		}
		if got := client.ConnectionState().NegotiatedProtocol; len(c.protos) > 0 && got != c.protos[0] {
			t.Errorf("%s: protocol %q", name, got)
		}
	}
}

func TestNewTableDisturbsNobody(t *testing.T) {
	root, next := newRoot(t), newRoot(t)
	term := New(Options{})
	term.table.Store(newCertTable([]*keyPair{root.pair("shop.example.com")}))
	ln := newTestListener(t, term)
	client, server, cerr, serr := ln.connect(&tls.Config{ServerName: "shop.example.com", RootCAs: root.pool()})
	if cerr != nil || serr != nil {
		t.Fatal(cerr, serr)
	}
	term.table.Store(newCertTable([]*keyPair{next.pair("shop.example.com")}))
	if _, _, cerr, serr := ln.connect(&tls.Config{ServerName: "shop.example.com", RootCAs: next.pool()}); cerr != nil || serr != nil {
		t.Errorf("the new certificate is not served: %v; %v", cerr, serr)
	}
	if _, err := client.Write([]byte("still here")); err != nil {
		t.Fatal(err)
	}
	got := make([]byte, 10)
	if _, err := io.ReadFull(server, got); err != nil || string(got) != "still here" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestDetachedClient(t *testing.T) {
	root := newRoot(t)
	term := New(Options{})
	term.table.Store(newCertTable([]*keyPair{root.pair("shop.example.com")}))
	client, server, cerr, serr := newTestListener(t, term).connect(&tls.Config{ServerName: "shop.example.com", RootCAs: root.pool()})
	if cerr != nil || serr != nil {
		t.Fatal(cerr, serr)
	}
	fd, err := server.Detach()
	if err != nil {
		t.Fatal(err)
	}
	f := os.NewFile(uintptr(fd), "socket")
	socket, err := net.FileConn(f)
	f.Close()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	if _, err := client.Write([]byte("ping")); err != nil {
		t.Fatal(err)
	}
	plain, wire := []byte(nil), make([]byte, 4096)
	for len(plain) < 4 {
		n, err := socket.Read(wire)
		if err != nil {
			t.Fatal(err)
		}
		if plain, err = server.Open(make([]byte, 0, 4096), wire[:n]); err != nil {
			t.Fatal(err)
		}
	}
	sealed, err := server.Seal(nil, plain)
	if err == nil {
		sealed, err = server.End(sealed)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := socket.Write(sealed); err != nil {
		t.Fatal(err)
	}
	if back, err := io.ReadAll(client); err != nil || string(back) != "ping" {
		t.Errorf("%q, %v", back, err)
	}
}
