package http2

import (
	"testing"
	"time"
)

func TestStatusBecomesACodeOfGRPC(t *testing.T) {
	for status, want := range map[string]string{"400": "13", "401": "16", "403": "7", "404": "12", "413": "8", "431": "8",
		"429": "14", "502": "14", "503": "14", "504": "4", "500": "2"} {
		if got := grpcCode(status); got != want {
			t.Errorf("status %s: got %s, want %s", status, got, want)
		}
	}
	if got, want := percentEncode(" a /~%\x7f\né\n"), "a /~%25%7F%0A%C3%A9"; got != want {
		t.Errorf("got the message %q, want %q", got, want)
	}
}

func TestTimeoutOfACall(t *testing.T) {
	const now = time.Second
	for timeout, want := range map[string]time.Duration{
		"2H": now + 2*time.Hour, "2M": now + 2*time.Minute, "2S": now + 2*time.Second, "2m": now + 2*time.Millisecond,
		"2u": now + 2*time.Microsecond, "2n": now + 2, "": 0, "S": 0, "2s": 0, "-2S": 0, "99999999H": 0,
	} {
		if got := parseDeadline(now, timeout); got != want {
			t.Errorf("%q: got %v, want %v", timeout, got, want)
		}
	}
}
