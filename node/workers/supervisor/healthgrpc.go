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
	grpcPrefixSize = 5          // compression flag and message length
	grpcServiceTag = 0x0a       // field 1, a string
	grpcServing    = "\x08\x01" // field 1 = SERVING
)

func checkGRPC(ctx context.Context, h Health, dial func(context.Context) (net.Conn, error)) error {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	tr := &http.Transport{Protocols: &protocols, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }}
	conn, err := tr.NewClientConn(ctx, "http", "localhost:80")
	if err == nil {
		defer conn.Close()
		err = requestGRPCHealth(ctx, conn, h)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("grpc.health.v1 has no answer within %s", h.Timeout)
	}
	if err != nil {
		return fmt.Errorf("grpc.health.v1: %w", err)
	}
	return nil
}

// requestGRPCHealth reads at most maxAnswer bytes of the response. gRPC status 12 is UNIMPLEMENTED, 5 is NOT_FOUND and 0 is OK.
func requestGRPCHealth(ctx context.Context, conn http.RoundTripper, h Health) error {
	message := append(binary.AppendUvarint([]byte{grpcServiceTag}, uint64(len(h.GRPCName))), h.GRPCName...)
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+cmp.Or(h.Host, "localhost")+grpcHealthPath,
		bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header = http.Header{"Content-Type": {"application/grpc"}, "Te": {"trailers"}, "User-Agent": {"meshnode-health"}}
	res, err := conn.RoundTrip(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	payload, err := io.ReadAll(io.LimitReader(res.Body, maxAnswer))
	switch status := cmp.Or(res.Trailer.Get("Grpc-Status"), res.Header.Get("Grpc-Status")); {
	case err != nil:
		return err
	case status == "12":
		return errors.New("the worker has no health service; register one, or use the health type tcp")
	case status == "5":
		return fmt.Errorf("the worker does not know the service %q", h.GRPCName)
	case status != "0":
		return fmt.Errorf("the worker answers with HTTP status %d and grpc-status %q", res.StatusCode, status)
	case len(payload) < grpcPrefixSize || !bytes.HasPrefix(payload[grpcPrefixSize:], []byte(grpcServing)):
		return errors.New("the status is not SERVING")
	}
	return nil
}

// http2Sniffer is a connection that records whether the worker's first bytes are an HTTP/2 SETTINGS frame (RFC 9113, 3.4).
type http2Sniffer struct {
	net.Conn
	hasRead, isHTTP2 atomic.Bool
}

func (s *http2Sniffer) Read(b []byte) (int, error) {
	const settings = "\x04\x00\x00\x00\x00\x00" // the frame's type, flags and stream, after three bytes of length
	n, err := s.Conn.Read(b)
	if n > 0 && !s.hasRead.Swap(true) {
		s.isHTTP2.Store(n > 3 && bytes.HasPrefix(b[3:n], []byte(settings)))
	}
	return n, err
}
