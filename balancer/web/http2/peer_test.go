package http2

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	xhttp2 "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"meshnode/balancer/relay"
)

// peer is the other end of a Conn. It writes and reads frames with the framer of x/net, and it owns the clock.
type peer struct {
	t        testing.TB
	conn     *Conn
	loop     *LoopState
	now      time.Duration
	full     bool
	toConn   bytes.Buffer
	fromConn bytes.Buffer
	framer   *xhttp2.Framer
	block    bytes.Buffer
	encoder  *hpack.Encoder
	handlers []*handler
	paused   bool // handlers do not read
}

// handler collects what a stream delivers.
type handler struct {
	peer   *peer
	stream *Stream
	text   []byte
	gone   int
}

func (h *handler) Ready() bool {
	for buf := make([]byte, 1000); !h.peer.paused; {
		b, err := h.stream.Read(buf)
		if h.text = append(h.text, b...); err != nil {
			break
		}
	}
	return false
}

func (h *handler) Gone(relay.Cause) { h.gone++ }

func (p *peer) Write(b []byte) error { p.fromConn.Write(b); return nil }
func (p *peer) Full() bool           { return p.full }
func (p *peer) Unsent() int          { return 0 }
func (p *peer) ScheduleReady()       {}

func newPeer(t testing.TB) *peer {
	t.Helper()
	p := &peer{t: t}
	p.loop = &LoopState{Now: func() time.Duration { return p.now }, Stats: new(Stats)}
	p.framer, p.encoder = xhttp2.NewFramer(&p.toConn, &p.fromConn), hpack.NewEncoder(&p.block)
	p.framer.ReadMetaHeaders = hpack.NewDecoder(hpackTableSize, nil)
	t.Cleanup(func() {
		for _, h := range p.handlers {
			if h.stream.out.phase == phaseEnded { // the engine closes a stream after its response
				h.stream.Close(false)
			}
		}
		p.conn.Close()
		for _, h := range p.handlers {
			if !p.conn.isServer() {
				h.stream.Close(false)
			}
			if h.gone != 1 {
				t.Errorf("stream %d: Gone was called %d times", h.stream.id, h.gone)
			}
		}
		if p.loop.windowGrowth != 0 || p.loop.pendingBytes != 0 || p.conn.budget.starved != 0 {
			t.Errorf("after the end, windows have %d bytes, %d bytes are held and %d streams starve", p.loop.windowGrowth,
				p.loop.pendingBytes, p.conn.budget.starved)
		}
	})
	return p
}

// silentClient returns a client that has not sent its preface yet.
func silentClient(t testing.TB) *peer {
	t.Helper()
	p := newPeer(t)
	p.conn = NewServer(p.loop, p, func(s *Stream) relay.Handler {
		p.handlers = append(p.handlers, &handler{peer: p, stream: s})
		return p.last()
	})
	p.frames()
	return p
}

func newClient(t testing.TB) *peer {
	t.Helper()
	p := silentClient(t)
	p.toConn.WriteString(Preface)
	p.raw(frameSettings, 0, 0, "").frames()
	return p
}

func newWorker(t testing.TB) *peer {
	t.Helper()
	p := newPeer(t)
	p.conn = NewClient(p.loop, p, new(PeerLimits))
	p.conn.Dispatch()
	p.fromConn.Next(len(Preface))
	p.raw(frameSettings, 0, 0, "").frames()
	return p
}

func (p *peer) last() *handler { return p.handlers[len(p.handlers)-1] }

// call sends a request to a worker.
func (p *peer) call(text string) *peer {
	h := &handler{peer: p}
	h.stream, p.handlers = p.conn.Open(h), append(p.handlers, h)
	return p.write(text)
}

// write writes to the newest stream, as the engine does.
func (p *peer) write(text string) *peer {
	p.deliver()
	if err := p.last().stream.Write([]byte(text)); err != nil {
		p.t.Errorf("write: %v", err)
	}
	return p
}

func (p *peer) raw(kind, flags byte, id uint32, payload string) *peer {
	if err := p.framer.WriteRawFrame(xhttp2.FrameType(kind), xhttp2.Flags(flags), id, []byte(payload)); err != nil {
		p.t.Fatal(err)
	}
	return p
}

func be32(n uint32) string { return string(binary.BigEndian.AppendUint32(nil, n)) }

func (p *peer) set(id uint16, v uint32) *peer {
	return p.raw(frameSettings, 0, 0, string(appendSetting(nil, id, v)))
}

const (
	get  = ":method=GET|:scheme=https|:path=/|:authority=a"
	post = ":method=POST|:scheme=https|:path=/|:authority=a"
)

// encode takes fields as "name=value|name=value".
func (p *peer) encode(fields string) string {
	p.block.Reset()
	for field := range strings.SplitSeq(fields, "|") {
		name, value, _ := strings.Cut(field, "=")
		if err := p.encoder.WriteField(hpack.HeaderField{Name: name, Value: value}); err != nil {
			p.t.Fatal(err)
		}
	}
	return p.block.String()
}

// begin sends a header block that leaves the stream open.
func (p *peer) begin(id uint32, fields string) *peer {
	return p.raw(frameHeaders, flagEndHeaders, id, p.encode(fields))
}

// finish sends a header block that ends the stream.
func (p *peer) finish(id uint32, fields string) *peer {
	return p.raw(frameHeaders, flagEndHeaders|flagEndStream, id, p.encode(fields))
}

func (p *peer) deliver() *peer {
	for p.toConn.Len() > 0 { // in odd pieces, so that frames are split everywhere
		p.conn.Receive(p.toConn.Next(1 + p.toConn.Len()%23*7))
	}
	for more := true; more; {
		more = p.conn.Dispatch()
	}
	return p
}

// wait advances the fake clock in ticks of 500 ms.
func (p *peer) wait(d time.Duration) *peer {
	for end := p.deliver().now + d; p.now < end; p.deliver() {
		p.now += 500 * time.Millisecond
		p.conn.Tick(75 * time.Second)
	}
	return p
}

// frames describes the frames that the Conn has sent since the last call.
func (p *peer) frames() string {
	var out []string
	for p.deliver(); p.fromConn.Len() > 0; {
		f, err := p.framer.ReadFrame()
		if err != nil {
			p.t.Fatalf("after %v: %v: %v", out, err, p.framer.ErrorDetail())
		}
		out = append(out, describe(f))
	}
	return strings.Join(out, "; ")
}

func describe(f xhttp2.Frame) string {
	end := map[bool]string{true: " END"}[f.Header().Flags.Has(flagEndStream)]
	switch f := f.(type) {
	case *xhttp2.GoAwayFrame:
		return fmt.Sprintf("GOAWAY %d %v", f.LastStreamID, f.ErrCode)
	case *xhttp2.RSTStreamFrame:
		return fmt.Sprintf("RST %d %v", f.StreamID, f.ErrCode)
	case *xhttp2.DataFrame:
		return fmt.Sprintf("DATA %.20s%s", f.Data(), end)
	case *xhttp2.WindowUpdateFrame:
		return fmt.Sprintf("WINDOW %d", f.Increment)
	case *xhttp2.PingFrame:
		return fmt.Sprintf("PING %s %v", f.Data, f.IsAck())
	case *xhttp2.MetaHeadersFrame:
		var fields []string
		for _, field := range f.Fields {
			fields = append(fields, field.Name+"="+field.Value)
		}
		return strings.Join(fields, "|") + end
	}
	return f.Header().Type.String()
}

func (p *peer) expect(want string) *peer {
	p.t.Helper()
	if got := p.frames(); got != want {
		p.t.Errorf("frames:\n got %.300q\nwant %.300q", got, want)
	}
	return p
}

// expectText compares what the newest stream has delivered; a line feed in want stands for CR LF.
func (p *peer) expectText(want string) *peer {
	p.t.Helper()
	if got := string(p.deliver().last().text); got != strings.ReplaceAll(want, "\n", "\r\n") {
		p.t.Errorf("text:\n got %.300q\nwant %.300q", got, want)
	}
	return p
}
