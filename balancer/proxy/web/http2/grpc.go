package http2

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2/hpack"
)

// Status codes of gRPC.
const (
	grpcCancelled         = "1"
	grpcUnknown           = "2"
	grpcDeadlineExceeded  = "4"
	grpcPermissionDenied  = "7"
	grpcResourceExhausted = "8"
	grpcUnimplemented     = "12"
	grpcInternal          = "13"
	grpcUnavailable       = "14"
	grpcUnauthenticated   = "16"
)

const deadlinePassed = "the deadline has passed"

// IsGRPC reports whether a content type is that of gRPC. It excludes gRPC-Web, which is ordinary HTTP.
func IsGRPC(contentType string) bool {
	rest, ok := strings.CutPrefix(contentType, "application/grpc")
	return ok && (rest == "" || rest[0] == '+' || rest[0] == ';')
}

// grpcCode follows gRPC's "HTTP to gRPC Status Code Mapping". For 413, 431 and 504 we know the exact cause.
func grpcCode(status string) string {
	switch status {
	case "400":
		return grpcInternal
	case "401":
		return grpcUnauthenticated
	case "403":
		return grpcPermissionDenied
	case "404":
		return grpcUnimplemented
	case "413", "431":
		return grpcResourceExhausted
	case "429", "502", "503":
		return grpcUnavailable
	case "504":
		return grpcDeadlineExceeded
	}
	return grpcUnknown
}

// errorMessage describes an answer that is not gRPC. body is its beginning, and length its Content-Length.
func errorMessage(status string, fields []hpack.HeaderField, body []byte, length int64) string {
	const maxText = 200
	switch to := valueOf(fields, "location"); {
	case to != "":
		return "HTTP " + status + ": the site redirects to " + to
	case length > 0 && strings.HasPrefix(valueOf(fields, "content-type"), "text/plain"):
		return "HTTP " + status + " " + strings.TrimPrefix(string(body[:min(len(body), maxText)]), status+" ")
	}
	return "HTTP " + status
}

// deadline adds a grpc-timeout to now. It returns 0 for a missing, invalid or very long timeout.
func deadline(now time.Duration, timeout string) time.Duration {
	if timeout == "" {
		return 0
	}
	units := [...]time.Duration{time.Hour, time.Minute, time.Second, time.Millisecond, time.Microsecond, time.Nanosecond}
	unit := strings.IndexByte("HMSmun", timeout[len(timeout)-1])
	n, err := strconv.ParseUint(timeout[:len(timeout)-1], 10, 32)
	if err != nil || unit < 0 || time.Duration(n) > 365*24*time.Hour/units[unit] {
		return 0
	}
	return now + time.Duration(n)*units[unit]
}

func (s *Stream) expired() bool { return s.deadline != 0 && s.conn.loop.Now() >= s.deadline }

// failCall ends a call with a status, after the messages that wait for a window.
func (s *Stream) failCall(code, message string) {
	if s.expired() { // a worker resets a call at its deadline
		code, message = grpcDeadlineExceeded, deadlinePassed
	}
	s.out.trailers = []hpack.HeaderField{{Name: "grpc-status", Value: code}, {Name: "grpc-message", Value: percentEncode(message)}}
	if s.out.phase == phaseHead {
		s.conn.out.encode(":status", "200", "content-type", "application/grpc")
	}
	s.sendBody(nil, true)
	s.abandon()
}

// fitMetadata leaves out the largest fields until a call's last ones are within the client's limit. The client would
// otherwise replace the status with an error of its own, or end its connection.
func (l PeerLimits) fitMetadata(fields []hpack.HeaderField, reserved int) []hpack.HeaderField {
	limit := l.headerList
	if limit == 0 || reserved+listSize(fields) <= limit {
		return fields
	}
	room, dropped := limit-reserved, make(map[string]bool)
	for _, f := range slices.SortedStableFunc(slices.Values(fields), func(a, b hpack.HeaderField) int { return rank(a) - rank(b) }) {
		if room -= int(f.Size()); room < 0 && rank(f) > 0 {
			dropped[f.Name] = true
		}
	}
	return slices.DeleteFunc(fields, func(f hpack.HeaderField) bool { return dropped[f.Name] })
}

// rank is 0 for the fields that a call cannot do without, and else their size.
func rank(f hpack.HeaderField) int {
	if f.Name == "grpc-status" || f.Name == "content-type" {
		return 0
	}
	return int(f.Size())
}

func listSize(fields []hpack.HeaderField) (size int) {
	for _, f := range fields {
		size += int(f.Size())
	}
	return size
}

// percentEncode escapes no more than gRPC demands, because the Node.js client does not decode characters such as %2F.
func percentEncode(message string) string {
	var b []byte
	for _, c := range []byte(strings.TrimSpace(message)) {
		if c < ' ' || c > '~' || c == '%' {
			b = fmt.Appendf(b, "%%%02X", c)
		} else {
			b = append(b, c)
		}
	}
	return string(b)
}
