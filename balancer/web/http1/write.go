package http1

import (
	"bytes"
	"strconv"
)

// Append serializes the request for forwarding, plus appendExtra's lines, minus skip's matches and hop-by-hop headers other than Upgrade.
func (r *Request) Append(b []byte, skip func(name []byte) bool, appendExtra func([]byte) []byte) []byte {
	b = append(append(b, r.Method...), ' ')
	b = append(append(b, r.Target...), " HTTP/1.1\r\nHost: "...)
	b = append(append(b, r.Host...), '\r', '\n')
	for _, f := range r.Headers {
		if r.isHopByHop(f.Name) ||
			Is(f.Name, "host") ||
			(!r.KeepUnderscores && bytes.IndexByte(f.Name, '_') >= 0) ||
			skip(f.Name) {
			continue
		}
		if r.Minor == 0 && Is(f.Name, "expect") { // ignored in HTTP/1.0, but the worker sees HTTP/1.1 (RFC 9110, 10.1.1)
			continue
		}
		b = appendHeader(b, f)
	}
	b = r.appendFraming(b)
	switch {
	case r.Upgrade != nil:
		b = append(append(append(b, "Connection: Upgrade\r\nUpgrade: "...), r.Upgrade...), '\r', '\n')
	case r.AcceptsTrailers:
		b = append(b, "Connection: TE\r\nTE: trailers\r\n"...)
	}
	return append(appendExtra(b), '\r', '\n')
}

// Append appends the header block for forwarding the response to an HTTP/1.minor client. closing means that the connection will not be
// reused. appendExtra adds further header lines.
func (r *Response) Append(b []byte, minor byte, closing bool, appendExtra func([]byte) []byte) []byte {
	b = strconv.AppendInt(append(b, "HTTP/1.1 "...), int64(r.Status), 10)
	b = append(append(append(b, ' '), r.Reason...), '\r', '\n')
	for _, f := range r.Headers {
		if r.isHopByHop(f.Name) {
			continue
		}
		b = appendHeader(b, f)
	}
	switch {
	case r.Body == UntilClose && minor > 0:
		b = append(b, "Transfer-Encoding: chunked\r\n"...)
	case r.Body == Chunked && minor == 0: // the body ends with the connection
	case r.Body == NoBody && r.Status >= 200 && r.DeclaredSize >= 0: // the length of the omitted body, as for HEAD
		b = appendLength(b, r.DeclaredSize)
	default:
		b = r.appendFraming(b)
	}
	if r.Status == 101 || (r.Status == 426 && r.Upgrade != nil) { // RFC 9110, 7.8
		b = append(append(append(b, "Connection: Upgrade\r\nUpgrade: "...), r.Upgrade...), '\r', '\n')
	}
	switch {
	case r.Status < 200:
	case closing:
		b = append(b, "Connection: close\r\n"...)
	case minor == 0:
		b = append(b, "Connection: keep-alive\r\n"...)
	}
	return append(appendExtra(b), '\r', '\n')
}

func (m *Message) appendFraming(b []byte) []byte {
	switch m.Body {
	case FixedLength:
		return appendLength(b, m.Size)
	case Chunked:
		return append(b, "Transfer-Encoding: chunked\r\n"...)
	}
	return b
}

func appendLength(b []byte, size int64) []byte {
	return append(strconv.AppendInt(append(b, "Content-Length: "...), size, 10), '\r', '\n')
}

func appendHeader(b []byte, f Header) []byte {
	b = append(append(b, f.Name...), ':', ' ')
	return append(append(b, f.Value...), '\r', '\n')
}

// DateLayout is the format of dates in headers. The time must be in UTC (RFC 9110, 5.6.7).
const DateLayout = "Mon, 02 Jan 2006 15:04:05 GMT"

// StatusText returns the reason phrase for a status that the proxy itself generates.
func StatusText(status int) string {
	for _, r := range [...]struct {
		status int
		phrase string
	}{{200, "OK"}, {301, "Moved Permanently"}, {302, "Found"}, {303, "See Other"}, {307, "Temporary Redirect"}, {308, "Permanent Redirect"},
		{400, "Bad Request"}, {401, "Unauthorized"}, {403, "Forbidden"}, {404, "Not Found"}, {405, "Method Not Allowed"},
		{408, "Request Timeout"}, {413, "Content Too Large"}, {414, "URI Too Long"},
		{417, "Expectation Failed"}, {421, "Misdirected Request"}, {429, "Too Many Requests"}, {431, "Request Header Fields Too Large"},
		{502, "Bad Gateway"},
		{503, "Service Unavailable"}, {504, "Gateway Timeout"}, {505, "HTTP Version Not Supported"}} {
		if r.status == status {
			return r.phrase
		}
	}
	return "Error"
}
