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

// Site is a standalone static file server, like "pm2 serve".
type Site struct {
	Root           string
	SPA            bool   // single-page app: unknown paths get Home
	Home           string // defaults to index.html
	Listing        bool   // list folders that have no index
	User, Password string // basic auth is required if either is set

	folder *Folder
}

const shutdownTimeout = 5 * time.Second

// EnvPrefix is the prefix of the PM2-compatible environment variables that configure a Site.
const EnvPrefix = "PM2_SERVE_"

// WithEnv returns a copy of s with the options from its environment variables applied. FTP is PM2's name for folder listings.
func (s Site) WithEnv(getenv func(name string) string) Site {
	s.SPA = s.SPA || getenv(EnvPrefix+"SPA") == "true"
	s.Listing = s.Listing || getenv(EnvPrefix+"FTP") == "true"
	s.Home = getenv(EnvPrefix + "HOMEPAGE")
	return s
}

func (s *Site) openFolder(user *rights.User) error {
	s.folder = NewFolder(s.Root, user)
	return user.Do(func() error {
		if info, err := os.Stat(s.Root); err != nil || !info.IsDir() {
			return fmt.Errorf("there is no folder %s", s.Root)
		}
		return nil
	})
}

// Server returns a server that reads the site's files as user. A nil user means the user of this process.
func (s Site) Server(user *rights.User) (*http.Server, error) {
	if err := s.openFolder(user); err != nil {
		return nil, err
	}
	return &http.Server{Handler: s, ReadHeaderTimeout: idleTimeout, IdleTimeout: idleTimeout}, nil
}

// Serve serves the site on addr until ctx is done.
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
	stopped := make(chan error, 1)
	go func() {
		<-ctx.Done()
		shutdownCtx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
		defer cancel()
		stopped <- srv.Shutdown(shutdownCtx)
	}()
	if err := srv.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve %s: %w", s.Root, err)
	}
	return <-stopped
}

// ServeHTTP implements http.Handler.
func (s Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Access-Control-Allow-Origin", "*") // same as PM2
	switch user, password, _ := r.BasicAuth(); {
	case s.User+s.Password != "" && !(constantTimeEqual(user, s.User) && constantTimeEqual(password, s.Password)):
		w.Header().Set("WWW-Authenticate", `Basic realm="files", charset="UTF-8"`)
		http.Error(w, "401 Unauthorized", http.StatusUnauthorized)
		return
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "405 Method Not Allowed", http.StatusMethodNotAllowed)
		return
	}
	d := s.folder
	f, err := d.openFile(r.URL.Path)
	clean, allowed := cleanPath(r.URL.Path)
	if err != nil &&
		s.Listing &&
		allowed &&
		d.tree.StatKind(filepath.Join(d.root, filepath.FromSlash(clean))) == rights.Directory {
		d.serveListing(w, r, clean)
		return
	}
	isCode := err != nil && isPageCodeRequest(r)
	if isCode { // a missing script, style or font: do not cache the error or home page under its URL
		w.Header().Set("Cache-Control", "no-store")
	}
	if err != nil &&
		s.SPA &&
		(!isCode || acceptsHTML(r)) {
		f, err = d.openFile(path.Join("/", filepath.ToSlash(cmp.Or(s.Home, indexFile))))
		f.isIndex = false // no trailing-slash redirect for the fallback page
	}
	if err != nil {
		d.serveNotFound(w, r)
		return
	}
	defer f.Close()
	f.serveContent(w, r)
}

func constantTimeEqual(a, b string) bool {
	return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1
}

func (d *Folder) serveNotFound(w http.ResponseWriter, r *http.Request) {
	f, err := d.openFile("/404.html")
	if err != nil {
		http.NotFound(w, r)
		return
	}
	defer f.Close()
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Length", strconv.FormatInt(f.Size, 10))
	w.WriteHeader(http.StatusNotFound)
	_, _ = io.Copy(w, f) // the client may have disconnected
}
