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

	"meshnode/node/secrets/secretfile"
)

// content is what is known of a file's bytes. Builds with fixed times change them, and neither time nor size.
type content struct {
	tag     string // without quotation marks
	text    bool   // all of it is UTF-8
	private bool   // it must not be served
}

// contents caches the files that were served last, by what changes whenever a file does.
type contents struct {
	mu    sync.Mutex
	known map[change]content
}

// change tells one state of a file from another.
type change struct {
	device, inode uint64
	size          int64
	at            unix.Timespec // when its bytes, or what the system knows of it, changed last
	name          string        // the same bytes may be private under another name
}

// Bounds of looking into files.
const (
	contentMost  = 4096                // files that are remembered (count)
	contentBytes = secretfile.MaxBytes // of a larger file size and time are its tag
)

// of looks into a file, once as long as it stays the same.
func (c *contents) of(f file) (content, error) {
	if f.Size > contentBytes {
		return content{tag: fmt.Sprintf("%x-%x", f.Modified.UnixNano(), f.Size), text: true}, nil
	}
	st, err := f.Stat()
	if err != nil {
		return content{}, err
	}
	key := change{uint64(st.Dev), st.Ino, st.Size, st.Ctim, f.name}
	c.mu.Lock()
	known, ok := c.known[key]
	c.mu.Unlock()
	if ok {
		return known, nil
	}
	bytes, err := io.ReadAll(io.LimitReader(f, contentBytes))
	if _, back := f.Seek(0, io.SeekStart); err != nil || back != nil {
		return content{}, errors.Join(err, back)
	}
	sum := sha256.Sum256(bytes)
	known = content{tag: hex.EncodeToString(sum[:12]), text: utf8.Valid(bytes), private: secretfile.IsPrivate(f.name, bytes)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == nil || len(c.known) >= contentMost {
		c.known = make(map[change]content)
	}
	c.known[key] = known
	return known, nil
}

// typeOf is the type of a file by its name: the same on every server, whatever else is installed there. Texts that are no UTF-8 name their encoding themselves.
func typeOf(name string, has content) string {
	kind := kindOf(strings.ToLower(strings.TrimPrefix(path.Ext(name), ".")))
	if kind == "" && path.Ext(name) != "" {
		return "application/octet-stream"
	}
	if has.text && (strings.HasPrefix(kind, "text/") || kind == "application/json" || kind == "image/svg+xml") {
		kind += "; charset=utf-8"
	}
	return kind
}

// TypeOf is the type of a page by its name.
func TypeOf(name string) string { return typeOf(name, content{text: true}) }

// head says what a client, and caches between, are to know of a file.
func (f file) head(h http.Header, has content) {
	h.Set("Etag", `"`+has.tag+`"`)
	if kind := typeOf(f.name, has); kind != "" {
		h.Set("Content-Type", kind)
	}
	if strings.HasPrefix(h.Get("Content-Type"), "text/html") && h.Get("Cache-Control") == "" { // the next release names other scripts
		h.Set("Cache-Control", "no-cache")
	}
}

// kindOf is the media type of an ending; empty where it is not known.
func kindOf(ending string) string {
	if ending == "" {
		return ""
	}
	for line := range strings.Lines(types) {
		kind, endings, _ := strings.Cut(strings.TrimSpace(line), " ")
		for one := range strings.SplitSeq(endings, " ") {
			if one == ending {
				return kind
			}
		}
	}
	return ""
}

// types are the media types of files as IANA has them, with the endings of each.
const types = `text/html html htm shtml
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
