package stat

import (
	"errors"
	"os"
)

// Exists reports whether a path is known to exist.
func Exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// MayExist is like Exists, but is also true for a path that cannot be checked, as when permission is denied.
func MayExist(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, os.ErrNotExist)
}

// IsRegular reports whether a path is a regular file.
func IsRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
