package web

import (
	"bytes"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/gzip"

	"meshnode/balancer/shares"
	"meshnode/balancer/web/cache"
	"meshnode/balancer/web/http1"
)

// compressor gzips a response body into HTTP chunks, flushing after each part so that streams are not delayed.
type compressor struct {
	gz    *gzip.Writer
	out   bytes.Buffer
	sent  int64 // bytes of the compressed body
	share shares.Entry
}

const (
	minCompressSize = 1 << 10 // bytes; smaller responses gain nothing
	maxCompressors  = 64      // in use at once; each needs 0.8 MB
)

type compressorPool struct {
	idle    sync.Pool
	inUse   atomic.Int64
	denied  atomic.Int64
	holders shares.Table
}

// get returns a compressor, or nil if maxCompressors are in use. A response cannot give its compressor up, so nothing is evicted.
// Instead, a client gets one only while it holds fewer than are free.
func (p *compressorPool) get(client netip.Addr) *compressor {
	if p.inUse.Add(1)+int64(p.holders.CountEntries(client)) > maxCompressors {
		p.inUse.Add(-1)
		p.denied.Add(1)
		return nil
	}
	c, ok := p.idle.Get().(*compressor)
	if !ok {
		w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // fails only for an invalid level
		c = &compressor{gz: w}
	}
	p.holders.Add(&c.share, client, nil)
	c.sent = 0
	c.gz.Reset(&c.out)
	return c
}

func (p *compressorPool) put(c *compressor) {
	if c.out.Cap() > readBufSize {
		c.out = bytes.Buffer{}
	}
	p.holders.Remove(&c.share)
	p.inUse.Add(-1)
	p.idle.Put(c)
}

// maybeCompress enables gzip if the client accepts it and the response would benefit. HEAD and 304 responses get headers that match the
// full GET response (RFC 9110, 8.6 and 15.4.5).
func (x *exchange) maybeCompress(resp *http1.Response) {
	ensureVaryByEncoding(resp)
	size := resp.DeclaredSize
	if resp.Body == http1.FixedLength {
		size = resp.Size
	}
	switch {
	case !x.info.encoding.gzip || resp.Status == 204 || resp.Status == 206:
	case resp.Status == 304:
		if resp.DeclaredSize = -1; x.info.encoding.weakTags {
			markCompressed(resp)
		}
	case (size >= 0 && size < minCompressSize) || !isCompressible(resp):
	default:
		if !x.info.isHEAD {
			x.resp.compressor = x.client.shard.engine.compressors.get(x.info.client.Addr())
			if x.resp.compressor == nil {
				return
			}
		}
		markCompressed(resp)
		resp.DeclaredSize, resp.Headers = -1, append(resp.Headers, http1.Header{Name: []byte("Content-Encoding"), Value: []byte("gzip")})
	}
}

func ensureVaryByEncoding(resp *http1.Response) {
	for _, f := range resp.Headers {
		if !http1.Is(f.Name, "vary") {
			continue
		}
		for name := range bytes.SplitSeq(f.Value, []byte{','}) {
			if name = bytes.TrimSpace(name); http1.Is(name, "accept-encoding") || string(name) == "*" {
				return
			}
		}
	}
	resp.Headers = append(resp.Headers, http1.Header{Name: []byte("Vary"), Value: []byte("Accept-Encoding")})
}

// hasDigest reports whether f holds a body checksum, which compression would invalidate, or announces trailers.
func hasDigest(f http1.Header) bool {
	return http1.Is(f.Name, "content-digest") || http1.Is(f.Name, "repr-digest") || http1.Is(f.Name, "digest") ||
		http1.Is(f.Name, "content-md5") || http1.Is(f.Name, "trailer")
}

// isCompressible reports whether resp is uncompressed text that a proxy may transform.
func isCompressible(resp *http1.Response) bool {
	isText := false
	for _, f := range resp.Headers {
		switch {
		case http1.Is(f.Name, "content-encoding") || http1.Is(f.Name, "content-range") || hasDigest(f):
			return false
		case http1.Is(f.Name, "cache-control") && bytes.Contains(bytes.ToLower(f.Value), []byte("no-transform")):
			return false
		case http1.Is(f.Name, "content-type"):
			mediaType, _, _ := bytes.Cut(bytes.ToLower(f.Value), []byte{';'})
			mediaType = bytes.TrimSpace(mediaType)
			isText = (bytes.HasPrefix(mediaType, []byte("text/")) && string(mediaType) != "text/event-stream") ||
				bytes.HasSuffix(mediaType, []byte("+json")) || bytes.HasSuffix(mediaType, []byte("+xml"))
			for _, other := range [...]string{"application/json", "application/javascript", "application/xml", "application/wasm"} {
				isText = isText || string(mediaType) == other
			}
		}
	}
	return isText
}

// markCompressed weakens the ETag and disables range requests, because both refer to the uncompressed bytes.
func markCompressed(resp *http1.Response) {
	for i, f := range resp.Headers {
		switch {
		case http1.Is(f.Name, "etag") && bytes.HasPrefix(f.Value, []byte{'"'}):
			resp.Headers[i].Value = append([]byte("W/"), f.Value...)
		case http1.Is(f.Name, "accept-ranges"):
			resp.Headers[i].Value = []byte("none")
		}
	}
}

func (c *compressor) compressChunk(b []byte, last bool) []byte {
	c.out.Reset()
	var reserved [http1.ChunkHeadroom]byte
	c.out.Write(reserved[:])
	_, _ = c.gz.Write(b) // writes to memory cannot fail
	if last {
		_ = c.gz.Close()
	} else if len(b) > 0 {
		_ = c.gz.Flush()
	}
	n := c.out.Len() - http1.ChunkHeadroom
	c.sent += int64(n)
	var out []byte
	if n > 0 {
		out = http1.EncodeChunk(c.out.Bytes())
	}
	if last {
		out = append(out, http1.LastChunk+http1.LastLine...)
	}
	return out
}

// acceptsGzip reports whether Accept-Encoding lists gzip with a quality above zero.
func acceptsGzip(r *http1.Request) bool {
	return slices.ContainsFunc(r.Headers, func(f http1.Header) bool {
		return http1.Is(f.Name, "accept-encoding") && parseEncodings(f.Value)&(1<<cache.Gzip) != 0
	})
}

// parseEncodings returns those that a value of Accept-Encoding lists with a quality above zero.
func parseEncodings(value []byte) (accepted cache.Encodings) {
	for coding := range bytes.SplitSeq(value, []byte{','}) {
		name, rest, _ := bytes.Cut(coding, []byte{';'})
		name, quality := bytes.TrimSpace(name), bytes.TrimLeft(bytes.TrimSpace(rest), "qQ= ")
		switch {
		case len(quality) > 0 && len(bytes.Trim(quality, "0.")) == 0:
		case http1.Is(name, "gzip"):
			accepted |= 1 << cache.Gzip
		case http1.Is(name, "br"):
			accepted |= 1 << cache.Brotli
		}
	}
	return accepted
}
