package http1

import "bytes"

// Answer is the head of an answer. It can be used for one after the other.
type Answer struct {
	Head
	Status int
	Reason []byte
	Hint   int  // Hint is for how many seconds the other side keeps the connection when nothing is asked; 0 = it does not say.
	Dated  bool // Dated: it has a Date field.
	// Promised is the length of the body that an answer without one stands for, such as that to HEAD; -1 = it names none.
	Promised int64
}

// Interim reports whether the answer proper is still to come.
func (a *Answer) Interim() bool { return a.Status < 200 && a.Status != 101 }

// Read reads a whole head (End). head means that it answers a request for a head alone.
func (a *Answer) Read(b []byte, head bool) *Refusal {
	*a = Answer{Head: Head{Fields: a.Fields[:0], named: a.named[:0]}}
	first := bytes.IndexByte(b, '\n')
	line := b[:first-1]
	switch {
	case len(line) < 12 || string(line[:7]) != "HTTP/1." || line[8] != ' ' || line[7] < '0' || line[7] > '9' || len(line) > 12 && line[12] != ' ' || !text(line):
		return &Refusal{Status: 502, Why: "the worker does not speak HTTP/1.1"}
	}
	a.Minor = min(line[7]-'0', 1)
	for _, c := range line[9:12] {
		if c < '0' || c > '9' {
			return &Refusal{Status: 502, Why: "the worker's answer has no status"}
		}
		a.Status = a.Status*10 + int(c-'0')
	}
	if a.Status < 100 {
		return &Refusal{Status: 502, Why: "the worker's answer has no status"}
	}
	if len(line) > 13 {
		a.Reason = line[13:]
	}
	var why *Refusal
	bodiless := head || a.Status < 200 || a.Status == 204 || a.Status == 304
	if a.Fields, why = fields(b[first+1:], a.Fields, MaxHead, true); why == nil {
		why = a.frame(true, bodiless)
	}
	if why != nil {
		return &Refusal{Status: 502, Why: "the worker's answer: " + why.Why}
	}
	a.hint()
	switch a.Promised = -1; {
	case bodiless:
		if a.Body == Length && a.Status != 204 {
			a.Promised = a.Size
		}
		a.Body = None
	case a.Body == None:
		a.Body, a.Ends = Close, true
	}
	return nil
}

// WithCR gives the lines of the head that b begins with the CR that they lack. Scripts that answer by hand often end lines with LF alone, which clients take.
func WithCR(b []byte) []byte {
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

// hint reads how long the worker keeps the connection, and whether the answer has a date.
func (a *Answer) hint() {
	for _, f := range a.Fields {
		if a.Dated = a.Dated || Is(f.Name, "date"); !Is(f.Name, "keep-alive") {
			continue
		}
		list(f.Value, func(word []byte) {
			if name, value, ok := bytes.Cut(word, []byte{'='}); ok && Is(name, "timeout") {
				if n, ok := length(value); ok {
					a.Hint = int(min(n, 1<<20))
				}
			}
		})
	}
}
