package restore

import (
	"context"
	"errors"
	"io"
	"io/fs"

	"filippo.io/age"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
)

// ErrOtherKey means that none of the keys opens a snapshot.
var ErrOtherKey = errors.New("another cluster key has encrypted it")

// Keys says what may open an encrypted snapshot.
type Keys struct {
	Texts  []string    // cluster keys
	Client *api.Client // a node to try afterwards, or nil
}

type wrapFunc func(fileKey []byte) ([]*age.Stanza, error)

func (f wrapFunc) Wrap(fileKey []byte) ([]*age.Stanza, error) { return f(fileKey) }

type unwrapFunc func([]*age.Stanza) ([]byte, error)

func (f unwrapFunc) Unwrap(stanzas []*age.Stanza) ([]byte, error) { return f(stanzas) }

// encrypt lets the node seal the file's own key, because an operator need not have the cluster key.
func encrypt(ctx context.Context, client *api.Client, dst io.Writer) (io.WriteCloser, error) {
	var nodeErr error // without the words that age adds
	plain, err := age.Encrypt(dst, wrapFunc(func(fileKey []byte) ([]*age.Stanza, error) {
		var sealed api.SealedSnapshotKey
		sealed, nodeErr = api.Ask(ctx, client, api.OpSealSnapshotKey, api.SnapshotKey{Key: fileKey})
		stanza := age.Stanza(sealed)
		return []*age.Stanza{&stanza}, nodeErr
	}))
	if nodeErr != nil {
		return nil, nodeErr
	}
	return plain, err
}

func (k Keys) askNode(ctx context.Context, stanzas []*age.Stanza) ([]byte, error) {
	if k.Client == nil || len(stanzas) != 1 {
		return nil, age.ErrIncorrectIdentity
	}
	opened, err := api.Ask(ctx, k.Client, api.OpOpenSnapshotKey, api.SealedSnapshotKey(*stanzas[0]))
	if err != nil {
		return nil, err
	}
	if len(opened.Key) == 0 {
		return nil, age.ErrIncorrectIdentity
	}
	return opened.Key, nil
}

// decrypt returns the archive in an encrypted file. It is decrypted for each read, and so never lies on a disk.
func (k Keys) decrypt(ctx context.Context, file *io.SectionReader) (*io.SectionReader, error) {
	var keyErr error
	node := unwrapFunc(func(stanzas []*age.Stanza) (fileKey []byte, _ error) {
		fileKey, keyErr = k.askNode(ctx, stanzas)
		return fileKey, keyErr
	})
	plain, size, err := age.DecryptReaderAt(file, file.Size(), &backup.Keyring{Keys: k.Texts}, node)
	if errors.Is(keyErr, age.ErrIncorrectIdentity) {
		return nil, ErrOtherKey
	}
	if keyErr != nil {
		return nil, keyErr
	}
	if err != nil {
		return nil, explainDecryption(err)
	}
	return io.NewSectionReader(decryptedFile{plain}, 0, size), nil
}

type decryptedFile struct{ plain io.ReaderAt }

func (f decryptedFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.plain.ReadAt(b, offset)
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	return n, explainDecryption(err)
}

// explainDecryption keeps the errors of the disk. All others mean that the bytes have changed.
func explainDecryption(err error) error {
	if errors.As(err, new(*fs.PathError)) {
		return err
	}
	return backup.ErrDamaged
}
