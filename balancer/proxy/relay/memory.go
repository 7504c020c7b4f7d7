package relay

const (
	// LargeSize is what a handler may read or write at once while its loop HasLargeBuffers (bytes).
	LargeSize = 256 << 10
	// maxLarge limits the large buffers that wait for slow receivers.
	maxLarge = 64
	// openRoom is for a record that a layer has kept from the read before.
	openRoom = bufferSize - layeredSize
)

// memory is a loop's buffers.
type memory struct {
	plain []byte // what is relayed
	wire  []byte // what a side with a layer has sent
	out   []byte // what is to be sent to one
	spare [][]byte

	sealed     []byte // wire and out for a Socket
	spareLarge [][]byte
	largeInUse int
}

func newMemory() memory {
	return memory{plain: make([]byte, bufferSize), wire: make([]byte, bufferSize), out: make([]byte, bufferSize+sealRoom), sealed: make([]byte, LargeSize+sealRoom)}
}

// HasLargeBuffers reports whether the loop can keep the rest of another large write.
func (l *Loop) HasLargeBuffers() bool { return l.mem.largeInUse < maxLarge }

func (m *memory) take() []byte { return takeSpare(&m.spare, bufferSize) }

// takeFor returns a buffer for the rest of a write.
func (m *memory) takeFor(size int) []byte {
	if size <= bufferSize+sealRoom || m.largeInUse >= maxLarge {
		return m.take()
	}
	m.largeInUse++
	return takeSpare(&m.spareLarge, LargeSize+sealRoom)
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

func (m *memory) keep(b []byte) {
	spare := &m.spare
	if len(b) > LargeSize {
		m.largeInUse--
		spare = &m.spareLarge
	}
	if len(*spare) < buffersKept {
		*spare = append(*spare, b)
	}
}
