package web

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// dialSmallBuffers connects a client, or the named peer, with socket buffers of only a few kilobytes.
func dialSmallBuffers(t *testing.T, s *site, peer string) net.Conn {
	t.Helper()
	shrink := func(option int) func(string, string, syscall.RawConn) error {
		return func(_, _ string, raw syscall.RawConn) error {
			return raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, option, 2048) })
		}
	}
	ln, err := (&net.ListenConfig{Control: shrink(unix.SO_SNDBUF)}).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err := (&net.Dialer{Control: shrink(unix.SO_RCVBUF)}).Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	accepted, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	s.serveConn(accepted, peer)
	_ = client.SetDeadline(time.Now().Add(testTimeout))
	return client
}

// The exchange is over, but the end of the response is still in the engine, because the client reads slowly.
func TestDrainKeepsTheEndOfAResponse(t *testing.T) {
	const size = 15_000
	s := newSite(t, "a")
	ln := s.listenAsWorker("w")
	defer ln.Close()
	client := dialSmallBuffers(t, s, "")
	if _, err := io.WriteString(client, "GET / HTTP/1.1\r\nHost: shop.test\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	worker, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer worker.Close()
	head := "HTTP/1.1 200 OK\r\nContent-Length: " + strconv.Itoa(size) + "\r\n\r\n"
	if _, err := worker.Write(append([]byte(head), make([]byte, size)...)); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReaderSize(client, 16), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	s.e.Drain()
	drained := make(chan struct{})
	s.e.shards[0].loop.Run(func() { close(drained) })
	<-drained
	if got, err := io.Copy(io.Discard, response.Body); got != size || err != nil {
		t.Errorf("%d of %d bytes: %v", got, size, err)
	}
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("after the response: %v, want the end", err)
	}
}

// A stopping server waits for its peers' streams, and a peer would keep an unused stream open for half a minute.
func TestDrainClosesAnUnusedStreamOfAPeer(t *testing.T) {
	s := newSite(t, "a")
	stream := dialSmallBuffers(t, s, "b")
	_ = stream.SetDeadline(time.Now().Add(inboundPeerTimeout / 2))
	s.e.Drain()
	if _, err := stream.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("%v, want the end", err)
	}
}

// A peer keeps sending requests until it learns of the stop, and cannot retry a POST.
func TestDrainAnswersARequestOfAPeerThatIsOnItsWay(t *testing.T) {
	s := newSite(t, "a")
	s.worker("w", hello)
	stream := dialSmallBuffers(t, s, "b")
	responses := bufio.NewReader(stream)
	post := func() error {
		_, _ = io.WriteString(stream, "POST / HTTP/1.1\r\nHost: shop.test\r\n"+headerClient+": 192.0.2.1:1\r\n"+
			headerSite+": shop\r\n\r\n")
		response, err := http.ReadResponse(responses, nil)
		for err == nil && response.StatusCode < 200 {
			response, err = http.ReadResponse(responses, nil)
		}
		if err == nil {
			_, err = io.Copy(io.Discard, response.Body)
		}
		return err
	}
	if err := post(); err != nil {
		t.Fatal(err)
	}
	s.e.Drain()
	for _, shard := range s.e.shards {
		drained := make(chan struct{})
		shard.loop.Run(func() { close(drained) })
		<-drained
	}
	if err := post(); err != nil {
		t.Error(err)
	}
}
