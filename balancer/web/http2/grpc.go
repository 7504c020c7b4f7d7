package http2

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2/hpack"
)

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
	return ok &&
		(rest == "" || rest[0] == '+' || rest[0] == ';')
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

// errorMessage builds a grpc-message for a non-gRPC response, given the start of its body and its Content-Length.
func errorMessage(status string, fields []hpack.HeaderField, body []byte, length int64) string {
	const maxText = 200
	switch location := getHeader(fields, "location"); {
	case location != "":
		return "HTTP " + status + ": the site redirects to " + location
	case length > 0 && strings.HasPrefix(getHeader(fields, "content-type"), "text/plain"):
		return "HTTP " + status + " " + strings.TrimPrefix(string(body[:min(len(body), maxText)]), status+" ")
	}
	return "HTTP " + status
}

// parseDeadline adds a grpc-timeout to now. It returns 0 for a missing, invalid or very long timeout.
func parseDeadline(now time.Duration, timeout string) time.Duration {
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

func (s *Stream) isExpired() bool { return s.deadline != 0 && s.conn.loop.Now() >= s.deadline }

// failCall sends the client a final gRPC status, after any messages that are waiting for a flow-control window.
func (s *Stream) failCall(code, message string) {
	if s.isExpired() { // a worker resets a call at its deadline
		code, message = grpcDeadlineExceeded, deadlinePassed
	}
	s.out.trailers = []hpack.HeaderField{{Name: "grpc-status", Value: code}, {Name: "grpc-message", Value: percentEncode(message)}}
	if s.out.phase == phaseHeaders {
		s.conn.out.encodeHeaderPairs(":status", "200", "content-type", "application/grpc")
	}
	s.sendBody(nil, true)
	s.cancelHandler()
}

// fitMetadata drops the largest headers until the rest, plus reserved bytes, fit the client's limit. The client would otherwise replace the
// status with its own error, or close the connection.
func (l PeerLimits) fitMetadata(fields []hpack.HeaderField, reserved int) []hpack.HeaderField {
	limit := l.headerList
	if limit == 0 || reserved+headerListSize(fields) <= limit {
		return fields
	}
	room, dropped := limit-reserved, make(map[string]bool)
	for _, f := range slices.SortedStableFunc(slices.Values(fields), func(a, b hpack.HeaderField) int { return cutRank(a) - cutRank(b) }) {
		if room -= int(f.Size()); room < 0 && cutRank(f) > 0 {
			dropped[f.Name] = true
		}
	}
	return slices.DeleteFunc(fields, func(f hpack.HeaderField) bool { return dropped[f.Name] })
}

// cutRank returns 0 for essential headers, and otherwise the header's size. The highest ranks are cut first.
func cutRank(f hpack.HeaderField) int {
	if f.Name == "grpc-status" || f.Name == "content-type" {
		return 0
	}
	return int(f.Size())
}

func headerListSize(fields []hpack.HeaderField) (size int) {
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
