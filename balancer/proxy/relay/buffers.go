package relay

const (
	// LargeSize is the number of bytes that a Handler may read or write at once while HasLargeBuffers is true.
	LargeSize = 256 << 10
	// maxLarge limits the large buffers that hold data for slow receivers.
	maxLarge = 64
	// decryptRoom leaves space for a partial record that a Layer (such as TLS) has kept from the previous read.
	decryptRoom = bufferSize - layeredSize
)

type loopBuffers struct {
	plain []byte // relayed plaintext
	wire  []byte // encrypted input
	out   []byte // encrypted output
	spare [][]byte

	sealed     []byte // encrypted input and output of a Socket
	spareLarge [][]byte
	largeInUse int
}

func newLoopBuffers() loopBuffers {
	return loopBuffers{plain: make([]byte, bufferSize), wire: make([]byte, bufferSize), out: make([]byte, bufferSize+sealRoom),
		sealed: make([]byte, LargeSize+sealRoom)}
}

// HasLargeBuffers reports whether the loop can buffer the unsent part of another large write.
func (l *Loop) HasLargeBuffers() bool { return l.mem.largeInUse < maxLarge }

func (lb *loopBuffers) get() []byte { return takeSpare(&lb.spare, bufferSize) }

func (lb *loopBuffers) getForSize(size int) []byte {
	if size <= bufferSize+sealRoom || lb.largeInUse >= maxLarge {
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
