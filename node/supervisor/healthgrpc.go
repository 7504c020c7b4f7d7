package supervisor

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
)

// The messages of grpc.health.v1 have one field each, so they need no protobuf library.
const (
	grpcHealthPath = "/grpc.health.v1.Health/Check"
	grpcPrefixSize = 5          // a flag for compression, and the length of the message
	grpcServiceTag = 0x0a       // field 1, a string
	grpcServing    = "\x08\x01" // field 1 = SERVING
)

// checkGRPC asks a worker through gRPC's health checking protocol.
func checkGRPC(ctx context.Context, of Health, dial func(context.Context) (net.Conn, error)) error {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	tr := &http.Transport{Protocols: &protocols, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }}
	conn, err := tr.NewClientConn(ctx, "http", "localhost:80")
	if err == nil {
		defer conn.Close()
		err = askGRPCHealth(ctx, conn, of)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("grpc.health.v1 has no answer within %s", of.Timeout)
	}
	if err != nil {
		return fmt.Errorf("grpc.health.v1: %w", err)
	}
	return nil
}

func askGRPCHealth(ctx context.Context, conn http.RoundTripper, of Health) error {
	message := append(binary.AppendUvarint([]byte{grpcServiceTag}, uint64(len(of.GRPCName))), of.GRPCName...)
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+cmp.Or(of.Host, "localhost")+grpcHealthPath, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}, "User-Agent": {"meshnode-health"}}
	res, err := conn.RoundTrip(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	switch status := cmp.Or(res.Trailer.Get("Grpc-Status"), res.Header.Get("Grpc-Status")); {
	case err != nil:
		return err
	case status == "12":
		return errors.New("the worker has no health service; register one, or use the health type tcp")
	case status == "5":
		return fmt.Errorf("the worker does not know the service %q", of.GRPCName)
	case status != "0":
		return fmt.Errorf("the worker answers with HTTP status %d and grpc-status %q", res.StatusCode, status)
	case len(answer) < grpcPrefixSize || !bytes.HasPrefix(answer[grpcPrefixSize:], []byte(grpcServing)):
		return errors.New("the status is not SERVING")
	}
	return nil
}

// greetingWatch is a connection that notes whether the worker begins with the SETTINGS frame of HTTP/2 (RFC 9113, 3.4).
type greetingWatch struct {
	net.Conn
	begun, http2 atomic.Bool
}

func (g *greetingWatch) Read(b []byte) (int, error) {
	const settings = "\x04\x00\x00\x00\x00\x00" // the frame's type, flags and stream, after three bytes of length
	n, err := g.Conn.Read(b)
	if n > 0 && !g.begun.Swap(true) {
		g.http2.Store(n > 3 && bytes.HasPrefix(b[3:n], []byte(settings)))
	}
	return n, err
}
