package http1

import "bytes"

// Response holds a parsed status line and headers. It can be reused for successive responses.
type Response struct {
	Message
	Status      int
	Reason      []byte
	IdleSeconds int // the timeout in the Keep-Alive header; 0 = not given
	HasDate     bool
	// DeclaredSize is the Content-Length of a response without a body, such as a response to HEAD; -1 = not given.
	DeclaredSize int64
}

// IsInterim reports whether the final response is still to come.
func (r *Response) IsInterim() bool { return r.Status < 200 && r.Status != 101 }

// Parse parses a complete header block that starts with "HTTP/1.x NNN[ reason]". isHead means that the request method was HEAD.
func (r *Response) Parse(b []byte, isHead bool) *StatusError {
	*r = Response{Message: Message{Headers: r.Headers[:0], hopByHop: r.hopByHop[:0]}}
	first := bytes.IndexByte(b, '\n')
	line := b[:first-1]
	switch {
	case len(line) < 12 ||
		string(line[:7]) != "HTTP/1." ||
		line[8] != ' ' ||
		line[7] < '0' ||
		line[7] > '9' ||
		(len(line) > 12 && line[12] != ' ') ||
		!hasNoControlChars(line):
		return &StatusError{Status: 502, Reason: "the worker does not speak HTTP/1.1"}
	}
	r.Minor = min(line[7]-'0', 1)
	for _, c := range line[9:12] {
		if c < '0' || c > '9' {
			return &StatusError{Status: 502, Reason: "the worker's answer has no status"}
		}
		r.Status = r.Status*10 + int(c-'0')
	}
	if r.Status < 100 {
		return &StatusError{Status: 502, Reason: "the worker's answer has no status"}
	}
	if len(line) > 13 {
		r.Reason = line[13:]
	}
	var err *StatusError
	bodiless := isHead ||
		r.Status < 200 ||
		r.Status == 204 ||
		r.Status == 304
	if r.Headers, err = parseHeaders(b[first+1:], r.Headers, MaxHeaderBytes, true); err == nil {
		err = r.parseFraming(true, bodiless)
	}
	if err != nil {
		return &StatusError{Status: 502, Reason: "the worker's answer: " + err.Reason}
	}
	r.scanHeaders()
	switch r.DeclaredSize = -1; {
	case bodiless:
		if r.Body == FixedLength && r.Status != 204 {
			r.DeclaredSize = r.Size
		}
		r.Body = NoBody
	case r.Body == NoBody:
		r.Body, r.Close = UntilClose, true
	}
	return nil
}

// FixLineEndings converts LF to CRLF in the header block at the start of b. Scripts often send bare LFs, which clients accept.
func FixLineEndings(b []byte) []byte {
	out := make([]byte, 0, len(b)+len(b)/16+2)
	for {
		i := bytes.IndexByte(b, '\n')
		if i < 0 {
			return append(out, b...)
		}
		line := bytes.TrimSuffix(b[:i], []byte{'\r'})
		last := len(line) == 0 && len(out) > 0
		out = append(append(out, line...), '\r', '\n')
		if b = b[i+1:]; last {
			return append(out, b...)
		}
	}
}

func (r *Response) scanHeaders() {
	for _, f := range r.Headers {
		if r.HasDate = r.HasDate || Is(f.Name, "date"); !Is(f.Name, "keep-alive") {
			continue
		}
		forEachListItem(f.Value, func(param []byte) {
			if name, value, ok := bytes.Cut(param, []byte{'='}); ok && Is(name, "timeout") {
				if n, ok := parseLength(value); ok {
					r.IdleSeconds = int(min(n, 1<<20))
				}
			}
		})
	}
}
