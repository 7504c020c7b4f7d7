package wstest

import (
	"bytes"
	"context"
	"net"
	"net/http"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// Method is that of a request which opens a WebSocket. Its header must fit one frame.
const Method = "WEBSOCKET"

const frameHeaderSize = 9

// NewClient speaks HTTP/2 on an open connection.
func NewClient(ctx context.Context, conn net.Conn) (*http.ClientConn, error) {
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		return &rewriter{Conn: conn, decoder: hpack.NewDecoder(4096, nil), passing: len(http2.ClientPreface)}, nil
	}
	return transport.NewClientConn(ctx, "http", conn.RemoteAddr().String())
}

type rewriter struct {
	net.Conn
	decoder *hpack.Decoder
	pending bytes.Buffer
	passing int // how many of the next bytes stay as they are
}

func (r *rewriter) Write(p []byte) (int, error) {
	r.pending.Write(p)
	for r.pending.Len() > 0 {
		if r.passing > 0 {
			n, err := r.Conn.Write(r.pending.Next(r.passing))
			if err != nil {
				return 0, err
			}
			r.passing -= n
			continue
		}
		header, err := http2.ReadFrameHeader(bytes.NewReader(r.pending.Bytes()))
		size := frameHeaderSize + int(header.Length)
		if err != nil || size > r.pending.Len() {
			break // the rest comes with the next write
		}
		if header.Type != http2.FrameHeaders {
			r.passing = size
			continue
		}
		err = r.rewrite(header, r.pending.Next(size)[frameHeaderSize:])
		if err != nil {
			return 0, err
		}
	}
	return len(p), nil //nolint:nilerr // half a frame is no error
}

func (r *rewriter) rewrite(header http2.FrameHeader, block []byte) error {
	fields, err := r.decoder.DecodeFull(block)
	if err != nil {
		return err
	}
	var out bytes.Buffer
	encoder := hpack.NewEncoder(&out)
	for _, field := range fields {
		field.Sensitive = true // so that no block depends on another
		if field.Name == ":method" && field.Value == Method {
			field.Value = http.MethodConnect
			_ = encoder.WriteField(hpack.HeaderField{Name: ":protocol", Value: "websocket", Sensitive: true}) // a buffer never fails
		}
		_ = encoder.WriteField(field)
	}
	return http2.NewFramer(r.Conn, nil).WriteRawFrame(header.Type, header.Flags, header.StreamID, out.Bytes())
}
