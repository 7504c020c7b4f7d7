package secrets

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"
	"slices"
	"sync"

	"meshnode/store/spec"
)

const (
	gramBytes = 4
	maxStride = 16
	hashBits  = 16
	// maxLineBytes is how much a MaskWriter holds back while it waits for the end of a line.
	maxLineBytes = 64 << 10
)

// Mask replaces secret values in text. It is immutable, and a nil Mask replaces nothing.
//
// Nearly all text has no secret, so Mask looks only at four bytes in every stride: any occurrence of a value must cover one such sample.
// An automaton would read every byte, which is slower than all the rest of logging.
type Mask struct {
	values [][]byte // longest first, because one may contain another
	stride int
	hashes [1 << hashBits / 64]uint64 // a bit for each of the first stride samples of each value
}

// NewMask returns the Mask for some values, or nil if none is long enough.
func NewMask(values []string) *Mask {
	values = slices.DeleteFunc(slices.Clone(values), func(value string) bool { return len(value) < minSecretLen })
	if len(values) == 0 {
		return nil
	}
	slices.SortFunc(values, func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) })
	m := &Mask{stride: min(len(values[len(values)-1])-gramBytes+1, maxStride)}
	for _, value := range slices.Compact(values) {
		m.values = append(m.values, []byte(value))
		for i := range m.stride {
			hash := hashGram([]byte(value[i:]))
			m.hashes[hash/64] |= 1 << (hash % 64)
		}
	}
	return m
}

func hashGram(b []byte) uint32 { return binary.LittleEndian.Uint32(b) * 2654435761 >> (32 - hashBits) }

// Apply returns text itself if it has no secret, and otherwise a masked copy.
func (m *Mask) Apply(text []byte) []byte {
	if m == nil || !m.mayMatch(text) {
		return text
	}
	for _, value := range m.values {
		if bytes.Contains(text, value) {
			text = bytes.ReplaceAll(text, value, []byte(spec.Masked))
		}
	}
	return text
}

func (m *Mask) mayMatch(text []byte) bool {
	for i := 0; i+gramBytes <= len(text); i += m.stride {
		hash := hashGram(text[i:])
		if m.hashes[hash/64]&(1<<(hash%64)) != 0 {
			return true
		}
	}
	return false
}

// MaskWriter masks whole lines, so that a secret which arrives in two writes is found too.
type MaskWriter struct {
	mask *Mask
	out  io.Writer
	mu   sync.Mutex // guards rest and the order of writes
	rest []byte
}

// NewWriter returns a writer to out. Call Flush at the end.
func (m *Mask) NewWriter(out io.Writer) *MaskWriter { return &MaskWriter{mask: m, out: out} }

func (w *MaskWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rest = append(w.rest, b...)
	end := bytes.LastIndexAny(w.rest, "\r\n") + 1
	if len(w.rest)-end > maxLineBytes {
		end = len(w.rest)
	}
	if end == 0 {
		return len(b), nil
	}
	_, err := w.out.Write(w.mask.Apply(w.rest[:end]))
	w.rest = slices.Delete(w.rest, 0, end)
	return len(b), err
}

// Flush writes a last line that has no end.
func (w *MaskWriter) Flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.rest) == 0 {
		return nil
	}
	_, err := w.out.Write(w.mask.Apply(w.rest))
	w.rest = nil
	return err
}
