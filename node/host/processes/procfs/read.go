package procfs

import (
	"errors"
	"slices"

	"golang.org/x/sys/unix"
)

// AppendFile appends the contents of a kernel file to b, or nothing if it cannot be opened. Use it for frequently read files: os.ReadFile
// allocates and needs twice as many system calls.
func AppendFile(b []byte, path string) []byte {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return b
	}
	defer unix.Close(fd)
	for {
		b = slices.Grow(b, 4<<10)
		n, err := unix.Read(fd, b[len(b):cap(b)])
		if n > 0 {
			b = b[:len(b)+n]
		} else if !errors.Is(err, unix.EINTR) {
			return b
		}
	}
}
