package web

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/gzip"

	"meshnode/balancer/proxy/web/http1"
)

// compressor compresses the body of an answer, and sends it in chunks: what has come is on its way at once.
type compressor struct {
	w    *gzip.Writer
	out  bytes.Buffer
	sent int64 // bytes of the compressed body
}

const (
	squeezeLeast = 1 << 10 // bytes of an answer below which nothing is gained
	squeezesMost = 64      // answers that are compressed at a time, with 0.8 MB of memory each (count)
)

// compressorPool holds the idle compressors, and counts the busy ones.
type compressorPool struct {
	spare sync.Pool
	open  atomic.Int64
}

// take returns one, nil if there are too many.
func (all *compressorPool) take() *compressor {
	if all.open.Add(1) > squeezesMost {
		all.open.Add(-1)
		return nil
	}
	q, ok := all.spare.Get().(*compressor)
	if !ok {
		w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // which is a level
		q = &compressor{w: w}
	}
	q.sent = 0
	q.w.Reset(&q.out)
	return q
}

// put gives one back.
func (all *compressorPool) put(q *compressor) {
	if q.out.Cap() > readSize {
		q.out = bytes.Buffer{}
	}
	all.open.Add(-1)
	all.spare.Put(q)
}

// compress takes the answer to compress it, if it is one that is worth it and that the client takes. An answer without a body
// describes the one that GET would get (RFC 9110, 8.6 and 15.4.5).
func (x *exchange) compress(a *http1.Answer) {
	varyByEncoding(a)
	size := a.Promised
	if a.Body == http1.Length {
		size = a.Size
	}
	switch {
	case !x.about.encoding.gzip || a.Status == 204 || a.Status == 206:
	case a.Status == 304:
		if a.Promised = -1; x.about.encoding.weakTags {
			markCompressed(a)
		}
	case size >= 0 && size < squeezeLeast || !compressible(a):
	default:
		if !x.about.headOnly {
			if x.answer.compressor = x.c.s.e.compressors.take(); x.answer.compressor == nil {
				return
			}
		}
		markCompressed(a)
		a.Promised, a.Fields = -1, append(a.Fields, http1.Field{Name: []byte("Content-Encoding"), Value: []byte("gzip")})
	}
}

// varyByEncoding tells caches that the answer depends on Accept-Encoding, unless it says so already.
func varyByEncoding(a *http1.Answer) {
	for _, f := range a.Fields {
		if !http1.Is(f.Name, "vary") {
			continue
		}
		for name := range bytes.SplitSeq(f.Value, []byte{','}) {
			if name = bytes.TrimSpace(name); http1.Is(name, "accept-encoding") || string(name) == "*" {
				return
			}
		}
	}
	a.Fields = append(a.Fields, http1.Field{Name: []byte("Vary"), Value: []byte("Accept-Encoding")})
}

// hasDigest reports whether a field holds a checksum of the body, which compression would falsify, or announces trailers.
func hasDigest(f http1.Field) bool {
	return http1.Is(f.Name, "content-digest") || http1.Is(f.Name, "repr-digest") || http1.Is(f.Name, "digest") ||
		http1.Is(f.Name, "content-md5") || http1.Is(f.Name, "trailer")
}

// compressible reports whether an answer is uncompressed text that may be changed.
func compressible(a *http1.Answer) bool {
	text := false
	for _, f := range a.Fields {
		switch {
		case http1.Is(f.Name, "content-encoding") || http1.Is(f.Name, "content-range") || hasDigest(f):
			return false
		case http1.Is(f.Name, "cache-control") && bytes.Contains(bytes.ToLower(f.Value), []byte("no-transform")):
			return false
		case http1.Is(f.Name, "content-type"):
			kind, _, _ := bytes.Cut(bytes.ToLower(f.Value), []byte{';'})
			kind = bytes.TrimSpace(kind)
			text = bytes.HasPrefix(kind, []byte("text/")) && string(kind) != "text/event-stream" || bytes.HasSuffix(kind, []byte("+json")) || bytes.HasSuffix(kind, []byte("+xml"))
			for _, more := range [...]string{"application/json", "application/javascript", "application/xml", "application/wasm"} {
				text = text || string(kind) == more
			}
		}
	}
	return text
}

// markCompressed changes what the head of a compressed answer says of it.
func markCompressed(a *http1.Answer) {
	for i, f := range a.Fields {
		switch {
		case http1.Is(f.Name, "etag") && bytes.HasPrefix(f.Value, []byte{'"'}): // the bytes are others now
			a.Fields[i].Value = append([]byte("W/"), f.Value...)
		case http1.Is(f.Name, "accept-ranges"):
			a.Fields[i].Value = []byte("none")
		}
	}
}

// next compresses a part of the body, and frames it.
func (q *compressor) next(b []byte, over bool) []byte {
	q.out.Reset()
	var room [http1.RoomBefore]byte
	q.out.Write(room[:])
	_, _ = q.w.Write(b) // to memory
	if over {
		_ = q.w.Close()
	} else if len(b) > 0 {
		_ = q.w.Flush()
	}
	n := q.out.Len() - http1.RoomBefore
	q.sent += int64(n)
	var out []byte
	if n > 0 {
		out = http1.Chunk(q.out.Bytes())
	}
	if over {
		out = append(out, http1.LastChunk+http1.LastLine...)
	}
	return out
}

// takesGzip reports whether a client takes such a body.
func takesGzip(r *http1.Request) (takes bool) {
	for _, f := range r.Fields {
		if !http1.Is(f.Name, "accept-encoding") {
			continue
		}
		for one := range bytes.SplitSeq(f.Value, []byte{','}) {
			name, rest, _ := bytes.Cut(one, []byte{';'})
			if http1.Is(bytes.TrimSpace(name), "gzip") {
				q := bytes.TrimLeft(bytes.TrimSpace(rest), "qQ= ")
				return len(bytes.Trim(q, "0.")) > 0 || len(q) == 0
			}
		}
	}
	return false
}
