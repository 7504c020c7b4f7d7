package files

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"meshnode/node/portable/secrets/secretfile"
)

// maxLifetime is how long after a look at the disk a file may be served from memory.
const maxLifetime = 900 * time.Millisecond

// Copy is a file's response, for keeping in memory.
type Copy struct {
	Header   http.Header // nil if the file still has the known version, or is not to be kept
	Body     []byte
	Version  string
	Lifetime time.Duration
}

// Read returns the file for a URL-encoded path, if it has at most limit bytes. It may block.
func (d *Folder) Read(urlPath, known string, limit int64) (Copy, error) {
	decoded, err := url.PathUnescape(urlPath)
	if err != nil {
		return Copy{}, err
	}
	f, err := d.openFile(decoded)
	if err != nil {
		return Copy{}, err
	}
	defer f.Close()
	c, err := f.describeVersion()
	needsSlash := f.isIndex && !strings.HasSuffix(decoded, "/")
	if err != nil ||
		c.Version == known ||
		needsSlash ||
		f.Size > limit ||
		f.Modified.After(time.Now()) {
		return c, err
	}
	c.Body = make([]byte, f.Size)
	_, err = io.ReadFull(f, c.Body)
	if err != nil {
		return Copy{}, fmt.Errorf("read a file of a site: %w", err)
	}
	after, err := f.describeVersion()
	if err != nil || after.Version != c.Version {
		return Copy{}, fmt.Errorf("%s has changed while it was read", f.name)
	}
	c.Header = f.content.listHeaders(f.name, c.Body, f.Modified)
	return c, nil
}

// PeekFile is Read for event loops. It gives only a file that has the requested name, fits into buf and needs no wait for the disk.
func (d *Folder) PeekFile(urlPath string, buf []byte) (c Copy, ok bool) {
	decoded, err := url.PathUnescape(urlPath)
	name, mayServe := cleanPath(decoded)
	if err != nil || !mayServe || d.imports.mayInclude(name) {
		return Copy{}, false
	}
	body, modified, ok := d.tree.PeekFile(name, buf)
	if !ok || modified.After(time.Now()) || secretfile.NeedsParser(name, body) {
		return Copy{}, false
	}
	info := inspectContent(name, body)
	if info.private {
		return Copy{}, false
	}
	return Copy{Header: info.listHeaders(name, body, modified), Body: body}, true
}

// listHeaders returns those that http.ServeContent would send with the whole file.
func (info contentInfo) listHeaders(name string, body []byte, modified time.Time) http.Header {
	h := http.Header{"Accept-Ranges": {"bytes"}}
	info.setHeaders(h, name)
	if h.Get("Content-Type") == "" {
		h.Set("Content-Type", http.DetectContentType(body))
	}
	if modified.Unix() != 0 {
		h.Set("Last-Modified", modified.UTC().Format(http.TimeFormat))
	}
	return h
}

// describeVersion gives a file that has just changed a shorter lifetime, because it is likely to change again.
func (f file) describeVersion() (Copy, error) {
	st, err := f.Stat()
	if err != nil {
		return Copy{}, err
	}
	age := time.Since(time.Unix(st.Ctim.Unix()))
	return Copy{Version: fmt.Sprint(f.name, st.Dev, st.Ino, st.Size, st.Ctim, f.content.etag), Lifetime: min(age/10, maxLifetime)}, nil
}
