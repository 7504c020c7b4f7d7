package files

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"time"

	"meshnode/node/host/rights"
)

// Site is a folder that has an HTTP server of its own, as pm2 serve gives it one.
type Site struct {
	Root           string
	Single         bool   // Single: paths without a file get the home page, as apps of one page need it.
	Home           string // Home is that page; empty = index.html.
	Listing        bool   // Listing: folders without an index are listed.
	User, Password string // User and Password are asked for; they are asked for where one is set.

	folder *Folder
}

// closeLimit is how long answers that are under way have when the server ends.
const closeLimit = 5 * time.Second

// Variables begins the names of the variables that configure a site, as PM2 has them.
const Variables = "PM2_SERVE_"

// With returns the site with the options that its variables add.
func (s Site) With(variable func(name string) string) Site {
	s.Single = s.Single || variable(Variables+"SPA") == "true"
	s.Listing = s.Listing || variable(Variables+"FTP") == "true"
	s.Home = variable(Variables + "HOMEPAGE")
	return s
}

func (s *Site) open(user *rights.User) error {
	s.folder = NewFolder(s.Root, user)
	return user.Do(func() error {
		if info, err := os.Stat(s.Root); err != nil || !info.IsDir() {
			return fmt.Errorf("there is no folder %s", s.Root)
		}
		return nil
	})
}

// Server returns a server that reads the site's files with the rights of user; nil = the user of this process.
func (s Site) Server(user *rights.User) (*http.Server, error) {
	if err := s.open(user); err != nil {
		return nil, err
	}
	return &http.Server{Handler: s, ReadHeaderTimeout: idleLimit, IdleTimeout: idleLimit}, nil
}

// Serve answers at an address until ctx ends.
func (s Site) Serve(ctx context.Context, addr string) error {
	srv, err := s.Server(nil)
	if err != nil {
		return err
	}
	var lc net.ListenConfig
	lc.SetMultipathTCP(false)
	ln, err := lc.Listen(ctx, "tcp", addr)
	if err != nil {
		return fmt.Errorf("serve %s: %w", s.Root, err)
	}
	over := make(chan error, 1)
	go func() { // ends with the server
		<-ctx.Done()
		limit, cancel := context.WithTimeout(context.Background(), closeLimit)
		defer cancel()
		over <- srv.Shutdown(limit)
	}()
	if err := srv.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve %s: %w", s.Root, err)
	}
	return <-over
}

// ServeHTTP implements http.Handler.
func (s Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Access-Control-Allow-Origin", "*") // pages of other hosts may use the files, as with PM2
	switch user, password, _ := r.BasicAuth(); {
	case s.User+s.Password != "" && !(same(user, s.User) && same(password, s.Password)):
		w.Header().Set("WWW-Authenticate", `Basic realm="files", charset="UTF-8"`)
		http.Error(w, "401 Unauthorized", http.StatusUnauthorized)
		return
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "405 Method Not Allowed", http.StatusMethodNotAllowed)
		return
	}
	d := s.folder
	f, err := d.open(r.URL.Path)
	clean, allowed := within(r.URL.Path)
	if err != nil && s.Listing && allowed && d.tree.Look(filepath.Join(d.root, filepath.FromSlash(clean))) == rights.Directory {
		d.list(w, r, clean)
		return
	}
	isCode := err != nil && asksForPageCode(r)
	if isCode { // a cache would keep the error, or the home page, under the name of a script
		w.Header().Set("Cache-Control", "no-store")
	}
	if err != nil && s.Single && (!isCode || acceptsHTML(r)) {
		f, err = d.open(path.Join("/", filepath.ToSlash(cmp.Or(s.Home, index))))
		f.index = false // it stands for the path that was asked for
	}
	if err != nil {
		d.missing(w, r)
		return
	}
	defer f.Close()
	f.answer(w, r)
}

// same compares without telling by the time how much is right.
func same(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

// missing answers that there is nothing, with the site's own page for that if it has one.
func (d *Folder) missing(w http.ResponseWriter, r *http.Request) {
	f, err := d.open("/404.html")
	if err != nil {
		http.NotFound(w, r)
		return
	}
	defer f.Close()
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Length", strconv.FormatInt(f.Size, 10))
	w.WriteHeader(http.StatusNotFound)
	_, _ = io.Copy(w, f) // a client that has gone needs none
}
