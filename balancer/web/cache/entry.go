package cache

import (
	"bytes"
	"slices"
	"sync/atomic"
	"time"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"

	"meshnode/balancer/web/http1"
)

// MaxBody is the size of the largest body that is kept.
const MaxBody = 8 << 20

// Response is what a source has loaded.
type Response struct {
	// Headers are those of a 200, without Date and the framing. nil means that requests must go to the source.
	Headers []http1.Header
	Body    []byte
	// IsUnchanged is set instead if the entry that the source was shown still holds.
	IsUnchanged bool
	Compresses  bool
	// Version is for the source, which sees it again in its next load.
	Version  string
	Lifetime time.Duration
}

// Encoding is a content coding.
type Encoding uint8

// The encodings, from the largest body to the smallest.
const (
	Identity Encoding = iota
	Gzip
	Brotli
	encodings
)

// Encodings is a set, with a bit for each.
type Encodings uint8

// Variant is a response in one encoding. It is immutable.
type Variant struct {
	Headers []http1.Header
	Body    []byte
	ETag    []byte
}

// Entry is a stored response.
type Entry struct {
	Version       string
	LastModified  []byte
	AcceptsRanges bool

	variants           [encodings]*Variant
	lastTried          Encoding
	refreshAt, staleAt atomic.Int64 // since the store's start

	page *page    // nil for a file
	vary [][]byte // of the entry that stands for all pages of a URL
}

// IsPass reports whether the entry only records that the response cannot be stored.
func (e *Entry) IsPass() bool { return e.variants[Identity] == nil }

// Choose returns the smallest variant that a client accepts.
func (e *Entry) Choose(accepted Encodings) *Variant {
	for encoding := encodings - 1; encoding > Identity; encoding-- {
		if accepted&(1<<encoding) != 0 && e.variants[encoding] != nil {
			return e.variants[encoding]
		}
	}
	return e.variants[Identity]
}

// NewEntry returns an entry that is on no shelf, and has only the encoding of r.
func NewEntry(r Response) *Entry {
	e := &Entry{Version: r.Version}
	if r.Headers == nil {
		return e
	}
	identity := &Variant{Headers: r.Headers, Body: r.Body}
	for _, f := range r.Headers {
		switch {
		case http1.Is(f.Name, "etag"):
			identity.ETag = f.Value
		case http1.Is(f.Name, "last-modified"):
			e.LastModified = f.Value
		case http1.Is(f.Name, "accept-ranges"):
			e.AcceptsRanges = string(f.Value) == "bytes"
		}
	}
	e.variants[Identity] = identity
	return e
}

// renew counts from the moment at which the source was asked.
func (e *Entry) renew(askedAt, lifetime time.Duration) {
	e.staleAt.Store(int64(askedAt + lifetime))
	e.refreshAt.Store(int64(askedAt + lifetime/2))
}

// withEncoding returns a copy that has one more variant, unless that would be no smaller.
func (e *Entry) withEncoding(encoding Encoding) *Entry {
	next := &Entry{Version: e.Version, LastModified: e.LastModified, AcceptsRanges: e.AcceptsRanges, variants: e.variants,
		lastTried: encoding, page: e.page}
	next.staleAt.Store(e.staleAt.Load())
	next.refreshAt.Store(e.refreshAt.Load())
	identity := e.variants[Identity]
	name, body := compress(encoding, identity.Body)
	if len(body) >= len(e.Choose(1<<Gzip).Body) {
		return next
	}
	// The ETag and ranges refer to the bytes of the identity.
	v := &Variant{Body: body, Headers: slices.Clone(identity.Headers), ETag: weaken(identity.ETag)}
	v.Headers = slices.DeleteFunc(v.Headers, func(f http1.Header) bool { return http1.Is(f.Name, "accept-ranges") })
	for i, f := range v.Headers {
		if http1.Is(f.Name, "etag") {
			v.Headers[i].Value = v.ETag
		}
	}
	v.Headers = append(v.Headers, http1.Header{Name: []byte("Content-Encoding"), Value: []byte(name)})
	next.variants[encoding] = v
	return next
}

func weaken(etag []byte) []byte {
	if bytes.HasPrefix(etag, []byte{'"'}) {
		return append([]byte("W/"), etag...)
	}
	return etag
}

func compress(encoding Encoding, text []byte) (name string, body []byte) {
	// Brotli's best quality takes twenty times as long for a twentieth less, on the cores that a new release needs.
	const brotliQuality, brotliWindow = 9, 20
	var out bytes.Buffer
	if encoding == Brotli {
		w := brotli.NewWriterOptions(&out, brotli.WriterOptions{Quality: brotliQuality, LGWin: brotliWindow})
		_, _ = w.Write(text) // writes to memory cannot fail
		_ = w.Close()
		return "br", bytes.Clone(out.Bytes())
	}
	w, _ := gzip.NewWriterLevel(&out, 8) // fails only for an invalid level
	_, _ = w.Write(text)
	_ = w.Close()
	return "gzip", bytes.Clone(out.Bytes())
}

// weigh returns the memory that the entry costs. That is three times its size: the heap doubles between two collections, and has gaps.
func (e *Entry) weigh(key string) uint32 {
	const overhead, perHeader = 300, 48
	size := overhead + len(key) + len(e.Version) + perHeader*len(e.vary)
	if e.page != nil {
		size += overhead + 8*cap(e.page.tags)
	}
	for _, v := range e.variants {
		if v == nil {
			continue
		}
		size += cap(v.Body)
		for _, f := range v.Headers {
			size += perHeader + len(f.Name) + len(f.Value)
		}
	}
	return uint32(3 * size)
}
