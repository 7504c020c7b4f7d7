package nodejs

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
)

const maxUnpackedBytes = 1 << 30

// Archive is a downloaded Node.js build with a verified checksum.
type Archive struct {
	Version string // such as v24.1.0
	file    string
}

// Unpack extracts the binaries and npm into folder, skipping headers and manuals. owner is a UID and a GID.
func (a Archive) Unpack(root *os.Root, folder string, owner [2]int) error {
	file, err := os.Open(a.file)
	if err != nil {
		return err
	}
	defer file.Close()
	gz, err := gzip.NewReader(file)
	if err != nil {
		return err
	}
	for entries := tar.NewReader(io.LimitReader(gz, maxUnpackedBytes)); ; {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		_, name, _ := strings.Cut(path.Clean(h.Name), "/")
		if top, _, _ := strings.Cut(name, "/"); top == "bin" || top == "lib" || name == "LICENSE" {
			if err := writeEntry(root, path.Join(folder, name), h, entries); err != nil {
				return err
			}
		}
	}
	top, _, _ := strings.Cut(folder, "/")
	return fs.WalkDir(root.FS(), top, func(name string, _ fs.DirEntry, err error) error {
		return errors.Join(err, root.Lchown(name, owner[0], owner[1]))
	})
}

func writeEntry(root *os.Root, name string, h *tar.Header, body io.Reader) error {
	if err := root.MkdirAll(path.Dir(name), 0o755); err != nil {
		return err
	}
	switch h.Typeflag {
	case tar.TypeSymlink:
		return root.Symlink(h.Linkname, name)
	case tar.TypeReg:
		dst, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, h.FileInfo().Mode()&0o755)
		if err != nil {
			return err
		}
		_, err = io.Copy(dst, body)
		// Stable mtimes let the next release reuse these files.
		return errors.Join(err, dst.Close(), root.Chtimes(name, h.ModTime, h.ModTime))
	}
	return nil
}
