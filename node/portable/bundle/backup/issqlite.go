package backup

import "io"

// IsSQLite reports whether file starts with the SQLite database header.
func IsSQLite(file io.ReaderAt) bool {
	const header = "SQLite format 3\x00"
	buf := make([]byte, len(header))
	n, _ := file.ReadAt(buf, 0) // an unreadable file is not treated as a database
	return string(buf[:n]) == header
}
