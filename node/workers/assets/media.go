package assets

import (
	"bytes"
	"context"
	"io"
	"path"
	"slices"
	"strings"
	"unicode"
)

// maxScannedBytes is how much of a release's scripts and styles is searched for the names of media. With more, all media are kept.
const maxScannedBytes = 64 << 20

// nameEnd is how many bytes at the end of a name are compared: a hash and an ending. Its beginning may be escaped, as in a%20b.
const nameEnd = 12

// dropUnusedMedia removes the media that no kept script or style names. A name alone does not tell a bundler's logo-Ab3dE9xQ.png from a
// person's team-jan-2026.jpg, which must be gone once it is deleted.
func (m *manifest) dropUnusedMedia(ctx context.Context, b *openBundle) error {
	unused := make(map[string]bool) // by the last part of the name
	var code []assetFile
	var size int64
	for _, f := range m.files {
		if isGuessedMedia(f.url) {
			unused[lastNamePart(f.url)] = true
		} else if slices.Contains([]string{".js", ".mjs", ".css"}, path.Ext(f.url)) {
			code, size = append(code, f), size+f.size
		}
	}
	if len(unused) == 0 || size > maxScannedBytes {
		return nil
	}
	if err := fetchMissing(ctx, b.chunks, piecesOf(b.pieces, code)); err != nil {
		return err
	}
	reader := &contentReader{pieces: b.pieces, read: b.chunks.Read}
	for _, f := range code {
		text, err := io.ReadAll(io.NewSectionReader(reader, f.offset, f.size))
		if err != nil {
			return err
		}
		for word := range bytes.FieldsFuncSeq(text, endsFileName) {
			delete(unused, string(word[max(len(word)-nameEnd, 0):]))
		}
	}
	m.files = slices.DeleteFunc(m.files, func(f assetFile) bool { return isGuessedMedia(f.url) && unused[lastNamePart(f.url)] })
	m.pieces = piecesOf(b.pieces, m.files)
	return nil
}

// isGuessedMedia reports whether only its name makes a file of media an asset.
func isGuessedMedia(url string) bool {
	_, immutable := cutImmutableFolder(url)
	return isMedia(url) && !immutable
}

// lastNamePart returns the end of a URL that is compared.
func lastNamePart(url string) string {
	parts := strings.FieldsFunc(url, endsFileName)
	last := parts[len(parts)-1]
	return last[max(len(last)-nameEnd, 0):]
}

func endsFileName(r rune) bool {
	return r >= unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-~", r)
}
