package bundle

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// Chunk sizes in bytes. Smaller chunks would reduce the transfer for a small change, but add per-file overhead on disk.
const (
	minChunk    = 8 << 10
	normalChunk = 32 << 10
	// MaxChunk is the maximum size of an uncompressed chunk.
	MaxChunk = 128 << 10
)

// Name identifies a chunk by the SHA-256 of its bytes.
type Name [sha256.Size]byte

// NameOf returns the name of a chunk.
func NameOf(data []byte) Name { return sha256.Sum256(data) }

// String returns the name in hexadecimal.
func (n Name) String() string { return hex.EncodeToString(n[:]) }

// MarshalText implements encoding.TextMarshaler.
func (n Name) MarshalText() ([]byte, error) { return []byte(n.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *Name) UnmarshalText(text []byte) error {
	if hex.DecodedLen(len(text)) != len(n) {
		return errors.New("invalid chunk ID")
	}
	_, err := hex.Decode(n[:], text)
	return err
}

// ParseName parses the hexadecimal form returned by Name.String.
func ParseName(text string) (Name, error) {
	var n Name
	err := n.UnmarshalText([]byte(text))
	return n, err
}

// Chunk is an uncompressed block of a bundle's data, with its name.
type Chunk struct {
	Name Name
	Data []byte
}

// Packed is a compressed chunk, as stored on disk and sent over the network.
type Packed struct {
	Name Name
	Data []byte // at most MaxPacked bytes
}

// MaxPacked is the maximum size of Packed.Data in bytes. Incompressible data grows slightly.
const MaxPacked = MaxChunk + 1<<10

// Codec compresses and decompresses chunks. It is safe for concurrent use.
type Codec struct {
	encoder *zstd.Encoder
	decoder *zstd.Decoder
}

// NewCodec returns a Codec that uses at most the given number of CPU cores.
func NewCodec(cores int) (*Codec, error) {
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(cores),
		zstd.WithEncoderCRC(false), zstd.WithWindowSize(MaxChunk))
	if err != nil {
		return nil, fmt.Errorf("compress: %w", err)
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(cores), zstd.WithDecoderMaxMemory(MaxChunk),
		zstd.WithDecoderMaxWindow(MaxChunk))
	if err != nil {
		return nil, fmt.Errorf("decompress: %w", err)
	}
	return &Codec{encoder: enc, decoder: dec}, nil
}

// Pack compresses a chunk.
func (c *Codec) Pack(chunk Chunk) Packed {
	return Packed{Name: chunk.Name, Data: c.encoder.EncodeAll(chunk.Data, make([]byte, 0, len(chunk.Data)/2))}
}

// Unpack decompresses a chunk, to at most MaxChunk bytes, and verifies it against its name.
func (c *Codec) Unpack(p Packed) ([]byte, error) {
	data, err := c.decoder.DecodeAll(p.Data, nil)
	switch {
	case err != nil:
		return nil, fmt.Errorf("chunk %s: %w", p.Name, err)
	case len(data) > MaxChunk || NameOf(data) != p.Name:
		return nil, fmt.Errorf("chunk %s does not match its hash", p.Name)
	}
	return data, nil
}

const frameHeaderSize = len(Name{}) + 4

// AppendFrame appends a packed chunk to b, prefixed with its name and length.
func AppendFrame(b []byte, p Packed) []byte {
	b = append(b, p.Name[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(p.Data)))
	return append(b, p.Data...)
}

// ParseFrames splits b into the chunks written by AppendFrame. The chunks alias b and are not verified.
func ParseFrames(b []byte) ([]Packed, error) {
	var out []Packed
	for len(b) > 0 {
		if len(b) < frameHeaderSize {
			return nil, errors.New("the chunk stream ends inside a chunk ID")
		}
		p := Packed{Name: Name(b[:len(Name{})])}
		n := binary.BigEndian.Uint32(b[len(Name{}):])
		if b = b[frameHeaderSize:]; n > MaxPacked || int(n) > len(b) {
			return nil, fmt.Errorf("chunk %s has %d bytes, and %d follow", p.Name, n, len(b))
		}
		p.Data, b = b[:n:n], b[n:]
		out = append(out, p)
	}
	return out, nil
}
