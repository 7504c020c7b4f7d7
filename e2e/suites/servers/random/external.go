package random

import (
	"io"
	"net"
	"net/http"
	"time"
)

// serveExternal starts the upstream for apps with the connect key. It runs in the clients' namespace, outside the cluster.
func (w *world) serveExternal() {
	w.t.Helper()
	host := "127.0.0.1"
	if w.lab.Spaces() {
		host = w.lab.ClientIP()
	}
	var l net.Listener
	if err := w.lab.Inside(func() (err error) {
		l, err = net.Listen("tcp4", host+":0")
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(res http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(res, helloText)
	})}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(l) // the clients notice if it fails
	}()
	w.t.Cleanup(func() {
		server.Close()
		<-done
	})
	w.external = l.Addr().String()
}
