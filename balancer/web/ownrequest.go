package web

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay"
	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
)

// ownRequestTimeout bounds a request that the engine makes itself.
const ownRequestTimeout = 10 * time.Second

var errNoResponse = errors.New("no whole response has come")

// withoutRules returns the site for the engine's own requests. They stand in for a visitor who has passed its guards, and get a worker's
// response as it is.
func (s *Site) withoutRules() *Site {
	return &Site{App: s.App, Picker: s.Picker,
		Policy: Policy{ResponseTimeout: s.ResponseTimeout, Protocol: s.Protocol, ProxyProtocol: s.ProxyProtocol}}
}

// askWorker sends the headers of a request, without their empty line, to a worker of a site without rules. It blocks. The body is nil if
// its length is not declared, or beyond cache.MaxBody.
func (e *Engine) askWorker(site *Site, client netip.AddrPort, request []byte) (resp *http1.Response, body []byte, err error) {
	conn, err := e.sendOwnRequest(site, client, request, ownRequestTimeout)
	if err != nil {
		return nil, nil, err
	}
	defer conn.Close()
	return readOwnResponse(conn, bytes.HasPrefix(request, []byte("HEAD ")))
}

// sendOwnRequest returns the connection with the response, which ends there.
func (e *Engine) sendOwnRequest(site *Site, client netip.AddrPort, request []byte, timeout time.Duration) (io.ReadCloser, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("ask a worker: %w", err)
	}
	conn := os.NewFile(uintptr(fds[1]), "own request")
	e.Serve(Incoming{Side: relay.Side{FD: fds[0]}, Client: client, Local: netip.AddrPortFrom(client.Addr(), 443), OnClose: func() {},
		ownSite: site})
	_ = conn.SetDeadline(time.Now().Add(timeout)) // a socket supports it
	_, err = conn.Write(append(request, "Connection: close\r\n\r\n"...))
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

func readOwnResponse(conn io.Reader, isHEAD bool) (resp *http1.Response, body []byte, err error) {
	b, size := make([]byte, readBufSize), 0
	for end := 0; end == 0 || resp.IsInterim(); {
		b, size = b[end:], size-end
		end, _, _ = http1.FindHeaderEnd(b[:size], 0, len(b))
		for end == 0 {
			n, err := io.ReadAtLeast(conn, b[size:], 1)
			if err != nil {
				return nil, nil, errNoResponse
			}
			size += n
			end, _, _ = http1.FindHeaderEnd(b[:size], 0, len(b))
		}
		resp = new(http1.Response)
		if resp.Parse(bytes.Clone(b[:end]), isHEAD) != nil {
			return nil, nil, errNoResponse
		}
		body = b[end:size]
	}
	if resp.Body != http1.FixedLength || resp.Size > cache.MaxBody {
		return resp, nil, nil
	}
	whole := make([]byte, resp.Size)
	_, err = io.ReadFull(conn, whole[copy(whole, body):])
	return resp, whole, err
}

// rewriteRequest returns the request line and those headers of a serialized request that keep selects. A nil target stays as it is.
func rewriteRequest(raw []byte, method string, target []byte, keep func(name []byte) bool) []byte {
	line, rest, _ := bytes.Cut(raw, []byte("\r\n"))
	if target == nil {
		target = bytes.Fields(line)[1]
	}
	out := append(append([]byte(method+" "), target...), " HTTP/1.1\r\n"...)
	for field := range bytes.Lines(rest) {
		name, _, isHeader := bytes.Cut(field, []byte{':'})
		if !isHeader {
			break
		}
		if keep(name) {
			out = append(out, field...)
		}
	}
	return out
}
