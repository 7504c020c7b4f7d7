package serves

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
)

const (
	maxOutput = 64 << 10 // bytes read from a command's output or a response
	maxReason = 200      // bytes of output shown to operators
)

func dialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	var d net.Dialer
	d.SetMultipathTCP(false)
	return d.DialContext(ctx, network, addr)
}

// NewURLCheck returns a check that passes if a GET returns 2xx. It follows no redirects: a standby may redirect to its primary.
func NewURLCheck(url string) Check {
	client := &http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true, DialContext: dialContext, MaxResponseHeaderBytes: maxOutput},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		req.Header.Set("User-Agent", "meshnode-health")
		res, err := client.Do(req)
		if err != nil && strings.Contains(err.Error(), "x509: ") {
			return fmt.Errorf("%w: %w; for a private certificate, use the command: curl -fsk URL", errInconclusive, errors.Unwrap(err))
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errInconclusive, err)
		}
		defer res.Body.Close()
		_, _ = io.CopyN(io.Discard, res.Body, maxOutput) // an unread body would cause a reset, which servers log
		if res.StatusCode/100 != 2 {
			return fmt.Errorf("%s returned status %d", req.URL.Redacted(), res.StatusCode)
		}
		return nil
	}
}

// IsAbsent reports whether a dial error proves that the program is not running, as opposed to being unreachable.
func IsAbsent(err error) bool {
	lookup, isLookup := errors.AsType[*net.DNSError](err)
	return errors.Is(err, syscall.ECONNREFUSED) || (isLookup && lookup.IsNotFound) // a stopped container loses its DNS name
}

func firstLine(output []byte) string {
	line, _, _ := strings.Cut(strings.TrimSpace(string(output)), "\n")
	return strings.ToValidUTF8(line[:min(len(line), maxReason)], "")
}
