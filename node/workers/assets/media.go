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

// maxScannedBytes limits the scripts and styles searched for media names. A release that exceeds it keeps all its media.
const maxScannedBytes = 64 << 20

// suffixLen is how many trailing bytes of a file name (hash and extension) are compared, since scripts may URL-escape the rest.
const suffixLen = 12

// dropUnusedMedia removes media files that no kept script or style references. The name alone cannot distinguish a bundler's
// logo-Ab3dE9xQ.png from a hand-named team-jan-2026.jpg, which must disappear once it is deleted.
func (m *manifest) dropUnusedMedia(ctx context.Context, b *bundleReader) error {
	unused := make(map[string]bool) // by nameSuffix
	var code []assetFile
	var size int64
	for _, f := range m.files {
		if isGuessedMedia(f.url) {
			unused[nameSuffix(f.url)] = true
		} else if slices.Contains([]string{".js", ".mjs", ".css"}, path.Ext(f.url)) {
			code, size = append(code, f), size+f.size
		}
	}
	if len(unused) == 0 || size > maxScannedBytes {
		return nil
	}
	if err := fetchMissing(ctx, b.chunks, chunksOf(b.refs, code)); err != nil {
		return err
	}
	reader := &contentReader{refs: b.refs, read: b.chunks.Read}
	for _, f := range code {
		text, err := io.ReadAll(io.NewSectionReader(reader, f.offset, f.size))
		if err != nil {
			return err
		}
		for word := range bytes.FieldsFuncSeq(text, isNameDelimiter) {
			delete(unused, string(word[max(len(word)-suffixLen, 0):]))
		}
	}
	m.files = slices.DeleteFunc(m.files, func(f assetFile) bool { return isGuessedMedia(f.url) && unused[nameSuffix(f.url)] })
	m.refs = chunksOf(b.refs, m.files)
	return nil
}

// isGuessedMedia reports whether url is a media file that counts as an asset only because its name looks hashed.
func isGuessedMedia(url string) bool {
	_, immutable := cutImmutableFolder(url)
	return isMedia(url) && !immutable
}

func nameSuffix(url string) string {
	parts := strings.FieldsFunc(url, isNameDelimiter)
	last := parts[len(parts)-1]
	return last[max(len(last)-suffixLen, 0):]
}

func isNameDelimiter(r rune) bool {
	return r >= unicode.MaxASCII ||
		(!unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-~", r))
}
