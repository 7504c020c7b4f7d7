package connect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
)

func TestWhyServersAreSilent(t *testing.T) {
	for err, want := range map[error]string{
		&net.DNSError{Name: "web-9"}: "there is no server of that name; look at the address",
		syscall.ECONNREFUSED:         "nothing listens there; look whether the node runs",
		context.DeadlineExceeded:     "no answer within 5s; look whether the server is up, and lets you in at that port",
		errors.New("another key"):    "dial: another key",
	} {
		if got := describeDialFailure(fmt.Errorf("dial: %w", err)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
