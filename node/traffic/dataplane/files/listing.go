package files

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/node/portable/secrets/secretfile"
)

const maxListedNames = 10_000

func (d *Folder) serveListing(w http.ResponseWriter, r *http.Request, dir string) {
	if !strings.HasSuffix(r.URL.Path, "/") {
		w.Header().Set("Location", "./"+(&url.URL{Path: filepath.Base(dir) + "/"}).String())
		w.WriteHeader(http.StatusMovedPermanently)
		return
	}
	names, err := d.tree.Names(dir)
	if err != nil {
		serveError(w, r, err)
		return
	}
	slices.Sort(names)
	var b strings.Builder
	b.WriteString("<!doctype html>\n<meta charset=\"utf-8\">\n<meta name=\"viewport\" content=\"width=device-width\">\n<pre>\n")
	shown := 0
	for _, name := range names {
		if (strings.HasPrefix(name, ".") && name != ".well-known") ||
			shown == maxListedNames ||
			d.isPrivate(path.Join(dir, name)) {
			continue
		}
		shown++
		if d.tree.StatKind(filepath.Join(d.root, filepath.FromSlash(dir), name)) == rights.Directory {
			name += "/"
		}
		link := url.URL{Path: name}
		fmt.Fprintf(&b, "<a href=\"%s\">%s</a>\n", html.EscapeString(link.String()), html.EscapeString(name))
	}
	b.WriteString("</pre>\n")
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write([]byte(b.String())) // the client may have disconnected
}

// isPrivate reports whether a file holds secrets. To keep listings fast, it reads the file only if the name is inconclusive (Suspect).
func (d *Folder) isPrivate(name string) bool {
	if class := secretfile.ClassifyName(name); class != secretfile.Suspect {
		return class == secretfile.Secret
	}
	f, err := d.openFile(name)
	if err == nil {
		f.Close()
	}
	return f.content.private
}
