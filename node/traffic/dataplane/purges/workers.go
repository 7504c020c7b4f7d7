package purges

import (
	"crypto/hmac"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/net/netutil"

	"meshnode/node/portable/api"
)

// Limits of the socket for workers.
const (
	maxWorkerConns = 1024
	maxWorkerBody  = 1 << 20
	workerTimeout  = 10 * time.Second
)

// Environ tells the preload of an app's worker where the purges are. It is empty if workers could not send theirs.
func (l *Ledger) Environ(app string) []string {
	if l.server == nil {
		return nil
	}
	return []string{"MESHNODE_PURGES=" + l.Table(app).file}
}

func (l *Ledger) listen() error {
	path := filepath.Join(l.opts.Folder, "socket")
	_ = os.Remove(path) // of a predecessor that was killed
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return err
	}
	err = os.Chmod(path, 0o666) // the token names the app
	if err != nil {
		listener.Close()
		return err
	}
	l.server = &http.Server{Handler: http.HandlerFunc(l.serveWorker), ReadTimeout: workerTimeout, WriteTimeout: workerTimeout}
	go func() { _ = l.server.Serve(netutil.LimitListener(listener, maxWorkerConns)) }() // it ends with Close
	return nil
}

// Close stops taking purges from workers, which keep theirs for the next node.
func (l *Ledger) Close() error {
	l.mu.Lock()
	l.isClosed = true
	l.mu.Unlock()
	if l.server == nil {
		return nil
	}
	return l.server.Close()
}

func (l *Ledger) serveWorker(w http.ResponseWriter, r *http.Request) {
	app := r.URL.Query().Get("app")
	if !hmac.Equal([]byte(r.URL.Query().Get("token")), []byte(l.findToken(app))) {
		http.Error(w, "that is not the app's token", http.StatusForbidden)
		return
	}
	purges, err := decodePurges(json.NewDecoder(http.MaxBytesReader(w, r.Body, maxWorkerBody)))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	_, err = l.Purge(r.Context(), app, purges) // a server that is behind follows by itself
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func decodePurges(body *json.Decoder) (purges []api.Purge, err error) {
	var sent []struct {
		Tag   string `json:"tag"`
		Grace uint32 `json:"grace"`
	}
	err = body.Decode(&sent)
	if err != nil {
		return nil, fmt.Errorf("read the purges: %w", err)
	}
	for _, p := range sent {
		tag, err := strconv.ParseUint(p.Tag, 16, 64)
		if err != nil {
			return nil, fmt.Errorf("read the purges: %w", err)
		}
		purges = append(purges, api.Purge{Tag: tag, Grace: p.Grace})
	}
	return purges, nil
}
