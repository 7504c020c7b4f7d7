package files

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/sys/unix"

	"meshnode/node/portable/secrets/secretfile"
)

// contentInfo is derived from a file's bytes, because builds with fixed timestamps can change them without changing mtime or size.
type contentInfo struct {
	etag    string // unquoted
	isUTF8  bool
	private bool // contains secrets, so must not be served
}

type contentCache struct {
	mu      sync.Mutex
	entries map[fileVersion]contentInfo
}

type fileVersion struct {
	device, inode uint64
	size          int64
	ctime         unix.Timespec
	name          string // the same bytes may be private under another name
}

const (
	maxCacheEntries = 4096
	maxHashedBytes  = secretfile.MaxBytes // larger files get an ETag from mtime and size
)

func (c *contentCache) inspectFile(f file) (contentInfo, error) {
	if f.Size > maxHashedBytes {
		return contentInfo{etag: fmt.Sprintf("%x-%x", f.Modified.UnixNano(), f.Size), isUTF8: true}, nil
	}
	st, err := f.Stat()
	if err != nil {
		return contentInfo{}, err
	}
	key := fileVersion{uint64(st.Dev), st.Ino, st.Size, st.Ctim, f.name}
	c.mu.Lock()
	info, ok := c.entries[key]
	c.mu.Unlock()
	if ok {
		return info, nil
	}
	data := make([]byte, f.Size)
	n, err := io.ReadFull(f, data)
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) { // it is being rewritten
		err = nil
	}
	if _, seekErr := f.Seek(0, io.SeekStart); err != nil || seekErr != nil {
		return contentInfo{}, errors.Join(err, seekErr)
	}
	info = inspectContent(f.name, data[:n])
	if int64(n) != key.size { // the key describes other bytes
		return info, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil || len(c.entries) >= maxCacheEntries {
		c.entries = make(map[fileVersion]contentInfo)
	}
	c.entries[key] = info
	return info, nil
}

func inspectContent(name string, data []byte) contentInfo {
	sum := sha256.Sum256(data)
	return contentInfo{etag: hex.EncodeToString(sum[:12]), isUTF8: utf8.Valid(data), private: secretfile.IsPrivate(name, data)}
}

// contentType uses a built-in table, so that all servers agree. Text that is not UTF-8 must declare its own charset.
func contentType(name string, info contentInfo) string {
	mediaType := lookupMediaType(strings.ToLower(strings.TrimPrefix(path.Ext(name), ".")))
	if mediaType == "" && path.Ext(name) != "" {
		return "application/octet-stream"
	}
	if info.isUTF8 &&
		(strings.HasPrefix(mediaType, "text/") || mediaType == "application/json" || mediaType == "image/svg+xml") {
		mediaType += "; charset=utf-8"
	}
	return mediaType
}

// ContentType returns the Content-Type for a file name, assuming that text is UTF-8.
func ContentType(name string) string { return contentType(name, contentInfo{isUTF8: true}) }

func (info contentInfo) setHeaders(h http.Header, name string) {
	h.Set("Etag", `"`+info.etag+`"`)
	if mediaType := contentType(name, info); mediaType != "" {
		h.Set("Content-Type", mediaType)
	}
	if strings.HasPrefix(h.Get("Content-Type"), "text/html") && h.Get("Cache-Control") == "" { // cached HTML would link to old scripts
		h.Set("Cache-Control", "no-cache")
	}
}

func lookupMediaType(ext string) string {
	if ext == "" {
		return ""
	}
	for line := range strings.Lines(mediaTypes) {
		mediaType, exts, _ := strings.Cut(strings.TrimSpace(line), " ")
		for candidate := range strings.SplitSeq(exts, " ") {
			if candidate == ext {
				return mediaType
			}
		}
	}
	return ""
}

const mediaTypes = `text/html html htm shtml
text/css css
text/plain txt log text conf ini
text/markdown md markdown
text/csv csv
text/calendar ics
text/vtt vtt
text/javascript js mjs cjs
text/xml xml xsl xsd
text/yaml yaml yml
application/json json map
application/ld+json jsonld
application/geo+json geojson
application/manifest+json webmanifest
application/atom+xml atom
application/rss+xml rss
application/xhtml+xml xhtml
application/wasm wasm
application/pdf pdf
application/rtf rtf
application/epub+zip epub
application/zip zip
application/gzip gz tgz
application/x-tar tar
application/x-7z-compressed 7z
application/vnd.rar rar
application/java-archive jar war
application/toml toml
application/vnd.apple.mpegurl m3u8
application/dash+xml mpd
application/msword doc
application/vnd.ms-excel xls
application/vnd.ms-powerpoint ppt
application/vnd.openxmlformats-officedocument.wordprocessingml.document docx
application/vnd.openxmlformats-officedocument.spreadsheetml.sheet xlsx
application/vnd.openxmlformats-officedocument.presentationml.presentation pptx
application/vnd.oasis.opendocument.text odt
application/vnd.oasis.opendocument.spreadsheet ods
application/vnd.android.package-archive apk
application/vnd.debian.binary-package deb
application/x-rpm rpm
application/vnd.ms-fontobject eot
font/woff woff
font/woff2 woff2
font/ttf ttf
font/otf otf
image/svg+xml svg
image/png png
image/apng apng
image/jpeg jpg jpeg jfif
image/gif gif
image/webp webp
image/avif avif
image/heic heic
image/bmp bmp
image/tiff tif tiff
image/x-icon ico cur
model/gltf+json gltf
model/gltf-binary glb
audio/mpeg mp3
audio/ogg ogg oga opus
audio/wav wav
audio/flac flac
audio/aac aac
audio/mp4 m4a
audio/midi mid midi
video/mp4 mp4 m4v
video/webm webm
video/ogg ogv
video/quicktime mov
video/x-matroska mkv
video/x-msvideo avi
video/mpeg mpg mpeg
video/mp2t ts
video/3gpp 3gp`
