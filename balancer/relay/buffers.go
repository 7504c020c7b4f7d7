package relay

const (
	// LargeSize is the number of bytes that a Handler may read or write at once while HasLargeBuffers is true.
	LargeSize       = 256 << 10
	maxLargeBuffers = 64
	// decryptRoom is the buffer space beyond one encrypted read (layeredSize), for a partial TLS record from the previous read.
	decryptRoom = bufferSize - layeredSize
)

// loopBuffers holds an event loop's scratch buffers and free lists. sealRoom is extra space for encryption overhead.
type loopBuffers struct {
	plain []byte   // relayed plaintext
	wire  []byte   // encrypted input
	out   []byte   // encrypted output
	spare [][]byte // free buffers for data that slow receivers have not taken yet

	sealed     []byte // encrypted input and output of a Socket
	spareLarge [][]byte
	largeInUse int
}

func newLoopBuffers() loopBuffers {
	return loopBuffers{plain: make([]byte, bufferSize), wire: make([]byte, bufferSize), out: make([]byte, bufferSize+sealRoom),
		sealed: make([]byte, LargeSize+sealRoom)}
}

// HasLargeBuffers reports whether the loop can buffer the unsent part of another large write.
func (l *Loop) HasLargeBuffers() bool { return l.mem.largeInUse < maxLargeBuffers }

func (lb *loopBuffers) get() []byte { return takeSpare(&lb.spare, bufferSize) }

func (lb *loopBuffers) getForSize(size int) []byte {
	if size <= bufferSize+sealRoom || lb.largeInUse >= maxLargeBuffers {
		return lb.get()
	}
	lb.largeInUse++
	return takeSpare(&lb.spareLarge, LargeSize+sealRoom)
}

func takeSpare(spare *[][]byte, size int) []byte {
	n := len(*spare)
	if n == 0 {
		return make([]byte, size)
	}
	b := (*spare)[n-1]
	*spare = (*spare)[:n-1]
	return b
}

func (lb *loopBuffers) put(b []byte) {
	spare := &lb.spare
	if len(b) > LargeSize {
		lb.largeInUse--
		spare = &lb.spareLarge
	}
	if len(*spare) < buffersKept {
		*spare = append(*spare, b)
	}
}
