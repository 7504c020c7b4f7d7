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
	"meshnode/node/secrets/secretfile"
)

// listedMost is how many names one page shows (count).
const listedMost = 10_000

// list answers with what is in a folder that clients may have.
func (d *Folder) list(w http.ResponseWriter, r *http.Request, clean string) {
	if !strings.HasSuffix(r.URL.Path, "/") {
		w.Header().Set("Location", "./"+(&url.URL{Path: filepath.Base(clean) + "/"}).String())
		w.WriteHeader(http.StatusMovedPermanently)
		return
	}
	names, err := d.tree.Names(clean)
	if err != nil {
		refuse(w, r, err)
		return
	}
	slices.Sort(names)
	var b strings.Builder
	b.WriteString("<!doctype html>\n<meta charset=\"utf-8\">\n<meta name=\"viewport\" content=\"width=device-width\">\n<pre>\n")
	shown := 0
	for _, name := range names {
		if strings.HasPrefix(name, ".") && name != ".well-known" || shown == listedMost || d.isPrivate(path.Join(clean, name)) {
			continue
		}
		shown++
		if d.tree.Look(filepath.Join(d.root, filepath.FromSlash(clean), name)) == rights.Directory {
			name += "/"
		}
		link := url.URL{Path: name}
		fmt.Fprintf(&b, "<a href=\"%s\">%s</a>\n", html.EscapeString(link.String()), html.EscapeString(name))
	}
	b.WriteString("</pre>\n")
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write([]byte(b.String())) // a client that has gone needs none
}

// isPrivate reports whether a listing leaves a file out. It reads only those with a suspect name, so that a large folder stays fast.
func (d *Folder) isPrivate(name string) bool {
	if mark := secretfile.Named(name); mark != secretfile.Suspect {
		return mark == secretfile.Secret
	}
	f, err := d.open(name)
	if err == nil {
		f.Close()
	}
	return f.content.private
}
