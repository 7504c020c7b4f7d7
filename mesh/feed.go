package mesh

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// Times and bounds of the load streams.
const (
	// heartbeat is after how long without a new record the last one is pushed again: half of what a peer takes for silence.
	heartbeat = linkDead / 2
	// restBeat is the same for a peer that rests: see Mesh.SetResting.
	restBeat = 500 * time.Millisecond
	rareBeat = 10 * time.Second
	// pushGap is how soon after the last record the next is pushed. What comes sooner waits, and only the newest of it is sent.
	pushGap = 10 * time.Millisecond
	// feedWriteLimit is how long a peer may not take a record before its stream is closed.
	feedWriteLimit = 2 * time.Second
	// maxFeeds bounds the load streams of peers open at once. Every member follows the only server of an app.
	maxFeeds = 2 * maxMembers
	// helloVersion is the version of the load stream.
	helloVersion = 1
)

var errBadStream = errors.New("malformed load stream")

// feeds is the accepting side of the load streams: each peer that opens one is pushed our latest record until it closes the stream.
type feeds struct {
	facts *facts
	meter *meter
	log   hclog.Logger
	to    *reporting
	asked func() // may be nil; see Options.OnFollowed
}

// reporting is where this node's own records are made.
type reporting struct {
	mu    sync.Mutex // orders them
	last  Load
	beats [3]beat // by pace
}

// beat tells open streams of the moments at which a record is due: when there is a new one, and else as a heartbeat. They are the same for all, so that a
// process with many peers is woken once for all of them. It rests while there is no stream.
type beat struct {
	every   time.Duration
	aligned bool            // with the clock, and so with the other timers of an idle node
	used    watchable[bool] // there is a stream

	mu    sync.Mutex
	users int
	next  chan struct{} // closed at the next moment
	fresh bool          // a new record waits for it
	last  time.Time     // when the last new record was pushed
	timer *time.Timer
}

func (b *beat) join() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.users++; b.users == 1 {
		b.next = make(chan struct{})
		b.timer = time.AfterFunc(b.interval(), b.strike)
		b.used.set(true)
	}
}

func (b *beat) leave() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.users--; b.users == 0 {
		b.timer.Stop()
		b.used.set(false)
	}
}

func (b *beat) strike() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.now()
}

// now is a moment at which a record is due. The lock is held.
func (b *beat) now() {
	if b.users == 0 {
		return
	}
	if b.fresh {
		b.fresh, b.last = false, time.Now()
	}
	close(b.next)
	b.next = make(chan struct{})
	b.timer.Reset(b.interval())
}

func (b *beat) interval() time.Duration {
	if b.aligned {
		return untilTick(b.every)
	}
	return b.every
}

// news says that there is a new record.
func (b *beat) news() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fresh = true
	if left := pushGap - time.Since(b.last); left > 0 && b.users > 0 {
		b.timer.Reset(left)
		return
	}
	b.now()
}

// due is the channel that is closed at the next moment; only for those who have joined.
func (b *beat) due() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.next
}

// serveFeeds serves until ctx ends; then it closes the listener and every stream and waits for their goroutines.
func serveFeeds(ctx context.Context, l net.Listener, f *feeds) {
	var wait sync.WaitGroup
	streams := newOpenStreams(maxFeeds)
	stop := context.AfterFunc(ctx, func() {
		_ = l.Close()
		streams.closeAll()
	})
	defer stop()
	acceptStreams(ctx, l, f.log, func(c net.Conn) {
		tracked, ok := streams.track(c)
		if !ok {
			f.meter.refused(reasonStreams, 1)
			_ = c.Close()
			return
		}
		wait.Go(func() { f.push(ctx, tracked) })
	})
	streams.closeAll()
	wait.Wait()
}

// push writes the hello with the latest record, and then each that is due, until the peer is gone.
func (f *feeds) push(ctx context.Context, c net.Conn) {
	var heard sync.WaitGroup
	said := make(chan pace, 1)
	wantsDeltas := make(chan struct{}, 1)
	wantsEcho := make(chan struct{}, 1)
	heard.Go(func() { hear(c, said, wantsDeltas, wantsEcho) })
	defer heard.Wait()
	defer func() { _ = c.Close() }()
	beat := f.follow(nil, paceFull)
	defer func() { beat.leave() }()
	frames := appendHello(nil, originOf(f.facts.self))
	deltas := false
	var sent []AppLoad // of the last delta
	for {
		due := beat.due() // before all else: a record that is made meanwhile is due then
		if l := *f.facts.load.Load(); deltas {
			frames, sent = appendDelta(frames, sent, l), l.Apps
		} else {
			frames = appendFrame(frames, l.compact().Append(nil))
		}
		if err := c.SetWriteDeadline(time.Now().Add(feedWriteLimit)); err != nil {
			return
		}
		// An error here is the usual end of a stream: the peer dialed us and closes when it likes.
		if _, err := c.Write(frames); err != nil {
			return
		}
		frames = frames[:0]
		select {
		case <-due:
		case <-wantsDeltas:
			deltas = true
		case <-wantsEcho:
			frames = appendFrame(frames, []byte{frameEcho})
		case wanted := <-said:
			beat = f.follow(beat, wanted)
		case <-ctx.Done():
			return
		}
	}
}

// follow moves a stream to the beat that its peer asks for.
func (f *feeds) follow(was *beat, wanted pace) *beat {
	is := &f.to.beats[wanted]
	if is == was {
		return is
	}
	is.join()
	if was != nil {
		was.leave()
	}
	if wanted == paceFull && f.asked != nil {
		f.asked()
	}
	return is
}

// hear passes on how closely a peer wants to follow, until its stream ends.
func hear(c net.Conn, said chan pace, wantsDeltas, wantsEcho chan<- struct{}) {
	var words [64]byte
	for {
		n, err := c.Read(words[:])
		if wantsDeltas != nil && bytes.IndexByte(words[:n], cmdDeltas) >= 0 {
			wantsDeltas <- struct{}{}
			wantsDeltas = nil
		}
		if bytes.IndexByte(words[:n], cmdEcho) >= 0 && len(wantsEcho) == 0 {
			wantsEcho <- struct{}{}
		}
		if i := bytes.LastIndexAny(words[:n], string([]byte{cmdFull, cmdSlow, cmdRare})); i >= 0 {
			select {
			case <-said: // the last one counts
			default:
			}
			said <- [...]pace{cmdFull: paceFull, cmdSlow: paceSlow, cmdRare: paceRare}[words[i]]
		}
		if err != nil {
			return
		}
	}
}

// appendFrame appends a frame: length u16 and the payload.
func appendFrame(b, payload []byte) []byte {
	b = binary.LittleEndian.AppendUint16(b, uint16(len(payload)))
	return append(b, payload...)
}

// appendHello appends the first frame of a stream: version u8, when the process that pushes started (Unix milliseconds, i64), and its name.
func appendHello(b []byte, self origin) []byte {
	hello := binary.LittleEndian.AppendUint64([]byte{helloVersion}, uint64(self.started))
	return appendFrame(b, append(hello, self.name...))
}

// readFrame reads one frame into buf, which must have room for maxLoadBytes, and returns its payload.
func readFrame(r *bufio.Reader, buf []byte) ([]byte, error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int(binary.LittleEndian.Uint16(head[:]))
	if n == 0 || n > maxLoadBytes {
		return nil, fmt.Errorf("%w: a frame of %d bytes", errBadStream, n)
	}
	if _, err := io.ReadFull(r, buf[:n]); err != nil {
		return nil, err
	}
	return buf[:n], nil
}

// readHello reads the first frame and checks that the node at the other end is the one that was meant: addresses change hands. It returns
// when that node's process started.
func readHello(r *bufio.Reader, buf []byte, want string) (started int64, err error) {
	hello, err := readFrame(r, buf)
	if err != nil {
		return 0, err
	}
	if hello[0] != helloVersion {
		return 0, fmt.Errorf("%w: version %d, not %d", errBadStream, hello[0], helloVersion)
	}
	if len(hello) < 9 {
		return 0, fmt.Errorf("%w: the hello is cut short", errBadStream)
	}
	if got := string(hello[9:]); got != want {
		return 0, fmt.Errorf("%w: the node there is %q, not %q", errBadStream, got, want)
	}
	return int64(binary.LittleEndian.Uint64(hello[1:])), nil
}
