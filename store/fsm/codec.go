package fsm

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// MaxCommandBytes is the largest encoded command, in bytes, header included.
const MaxCommandBytes = 512 << 10

// Kinds of frames. A number is never given a second meaning: old logs hold it.
const (
	kindFound    byte = 1
	kindPut      byte = 2
	kindDelete   byte = 3
	kindLearn    byte = 4
	kindAdvance  byte = 5  // from version 2 on
	kindRefuse   byte = 6  // from version 2 on
	kindSet      byte = 7  // from version 3 on
	kindLose     byte = 8  // from version 4 on
	kindTrust    byte = 9  // from version 4 on
	kindToken    byte = 10 // from version 4 on
	kindOperator byte = 11 // from version 4 on
	kindReseal   byte = 12 // from version 4 on
	kindPlace    byte = 13 // from version 5 on
	kindRan      byte = 14 // from version 5 on
	kindSecret   byte = 15 // from version 5 on
	kindState    byte = 16
	kindDeploy   byte = 17 // from version 9 on
	kindProceed  byte = 18 // from version 9 on
	kindClaim    byte = 19 // from version 9 on
	kindIdentify byte = 20 // from version 13 on
	kindHold     byte = 21 // from version 13 on
	kindHosts    byte = 22 // from version 17 on
)

// headerBytes is the size of a frame's header: kind, version, length of the body, CRC32C of all the rest.
const headerBytes = 1 + 1 + 4 + 4

// Encode returns the bytes of c for the log. It fails with ErrInvalid or ErrTooLarge.
func Encode(c Command) ([]byte, error) {
	kind, field, err := c.content()
	if err != nil {
		return nil, err
	}
	return encodeFrame(kind, chooseVersion(c), field, MaxCommandBytes)
}

// Decode returns the command that b holds, and only for bytes that Encode could have written. It fails with ErrCorrupt,
// ErrUnsupported or ErrTooLarge.
func Decode(b []byte) (Command, error) {
	kind, body, err := decodeFrame(b, MaxCommandBytes)
	if err != nil {
		return Command{}, err
	}
	var c Command
	switch kind {
	case kindFound:
		c.Found, err = decodeBody[Found](body)
	case kindPut:
		c.Put, err = decodeBody[Put](body)
	case kindDelete:
		c.Delete, err = decodeBody[Delete](body)
	case kindLearn:
		c.Learn, err = decodeBody[Learn](body)
	case kindAdvance:
		c.Advance, err = decodeBody[Advance](body)
	case kindRefuse:
		c.Refuse, err = decodeBody[Refuse](body)
	case kindSet:
		c.Set, err = decodeBody[Set](body)
	case kindLose:
		c.Lose, err = decodeBody[Lose](body)
	case kindTrust:
		c.Trust, err = decodeBody[Trust](body)
	case kindToken:
		c.Token, err = decodeBody[Token](body)
	case kindReseal:
		c.Reseal, err = decodeBody[Reseal](body)
	case kindOperator:
		c.Operator, err = decodeBody[Operator](body)
	case kindPlace:
		c.Place, err = decodeBody[Place](body)
	case kindRan:
		c.Ran, err = decodeBody[RecordRun](body)
	case kindSecret:
		c.Secret, err = decodeBody[Secret](body)
	case kindDeploy:
		c.Deploy, err = decodeBody[Deploy](body)
	case kindProceed:
		c.Proceed, err = decodeBody[Proceed](body)
	case kindClaim:
		c.Claim, err = decodeBody[Claim](body)
	case kindIdentify:
		c.Identify, err = decodeBody[SetSource](body)
	case kindHold:
		c.Hold, err = decodeBody[SetDataPaths](body)
	case kindHosts:
		c.Hosts, err = decodeBody[ChangeHosts](body)
	default:
		return Command{}, fmt.Errorf("command of kind %d: %w", kind, ErrUnsupported)
	}
	if err != nil {
		return Command{}, err
	}
	return c, nil
}

func encodeFrame(kind, version byte, content any, limit int) ([]byte, error) {
	body, err := json.Marshal(content)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return fillHeader(kind, version, append(make([]byte, headerBytes, headerBytes+len(body)), body...), limit)
}

// fillHeader completes a frame whose body follows headerBytes zeros.
func fillHeader(kind, version byte, b []byte, limit int) ([]byte, error) {
	if len(b) > limit {
		return nil, fmt.Errorf("%d bytes, at most %d are allowed: %w", len(b), limit, ErrTooLarge)
	}
	b[0], b[1] = kind, version
	binary.BigEndian.PutUint32(b[2:], uint32(len(b)-headerBytes))
	binary.BigEndian.PutUint32(b[6:], checksum(b))
	return b, nil
}

func decodeFrame(b []byte, limit int) (byte, []byte, error) {
	if len(b) > limit {
		return 0, nil, fmt.Errorf("%d bytes, at most %d are allowed: %w", len(b), limit, ErrTooLarge)
	}
	if len(b) == 0 {
		return 0, nil, fmt.Errorf("0 bytes are no frame, as where the disk did not give it: %w", ErrCorrupt)
	}
	if len(b) < headerBytes {
		return 0, nil, fmt.Errorf("%d bytes are no frame: %w", len(b), ErrCorrupt)
	}
	if n := binary.BigEndian.Uint32(b[2:]); int64(n) != int64(len(b)-headerBytes) {
		return 0, nil, fmt.Errorf("length says %d, found %d: %w", n, len(b)-headerBytes, ErrCorrupt)
	}
	if binary.BigEndian.Uint32(b[6:]) != checksum(b) {
		return 0, nil, fmt.Errorf("checksum does not match: %w", ErrCorrupt)
	}
	if b[1] < oldestVersion || b[1] > version {
		return 0, nil, fmt.Errorf("format %d, this version reads %d to %d: %w", b[1], oldestVersion, version, ErrUnsupported)
	}
	return b[0], b[headerBytes:], nil
}

// checksum covers everything but itself.
func checksum(frame []byte) uint32 {
	table := crc32.MakeTable(crc32.Castagnoli)
	sum := crc32.Update(0, table, frame[:6])
	return crc32.Update(sum, table, frame[headerBytes:])
}

func decodeBody[T any](body []byte) (*T, error) {
	var v *T
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(&v); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("more than one value: %w", ErrCorrupt)
	}
	if v == nil {
		return nil, fmt.Errorf("empty: %w", ErrCorrupt)
	}
	return v, nil
}
