package serves

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"meshnode/node/supervisor/tool"
)

const (
	maxOutput = 64 << 10 // bytes that are read of a command's output or a response
	maxReason = 200      // bytes of the output that operators see
)

// errNoAnswer marks a check that said neither yes nor no.
var errNoAnswer = errors.New("the check got no answer")

// Check returns nil if the worker accepts connections now, and otherwise the reason.
type Check func(context.Context) error

func dial(ctx context.Context, network, addr string) (net.Conn, error) {
	var d net.Dialer
	d.SetMultipathTCP(false)
	return d.DialContext(ctx, network, addr)
}

// URL passes if a GET returns a status from 200 to 299. It follows no redirect: a standby may redirect to its primary.
func URL(url string) Check {
	client := &http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true, DialContext: dial, MaxResponseHeaderBytes: maxOutput},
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
			return fmt.Errorf("%w: %w; for a private certificate, use the command: curl -fsk URL", errNoAnswer, errors.Unwrap(err))
		}
		if err != nil {
			return fmt.Errorf("%w: %w", errNoAnswer, err)
		}
		defer res.Body.Close()
		_, _ = io.CopyN(io.Discard, res.Body, maxOutput) // an unread body would cause a reset, which servers log
		if res.StatusCode/100 != 2 {
			return fmt.Errorf("%s returned status %d", req.URL.Redacted(), res.StatusCode)
		}
		return nil
	}
}

// Command passes if a shell command exits with 0. run provides its folder, environment, user and time limit.
func Command(line string, run tool.Evaluation) Check {
	run.Command, run.Size = []string{"/bin/sh", "-c", line}, maxOutput
	return func(ctx context.Context) error {
		answer, err := tool.EvaluateUnprivileged(ctx, run)
		switch {
		case err != nil:
			return fmt.Errorf("%w: %w", errNoAnswer, err)
		case answer.Code < 0:
			return fmt.Errorf("%w: a signal ended the command", errNoAnswer)
		case answer.Code == 0:
			return nil
		}
		if output := cmp.Or(firstLine(answer.Err), firstLine(answer.Out)); output != "" {
			return fmt.Errorf("the serves command exited with code %d: %s", answer.Code, output)
		}
		return fmt.Errorf("the serves command exited with code %d", answer.Code)
	}
}

func firstLine(output []byte) string {
	line, _, _ := strings.Cut(strings.TrimSpace(string(output)), "\n")
	return strings.ToValidUTF8(line[:min(len(line), maxReason)], "")
}
