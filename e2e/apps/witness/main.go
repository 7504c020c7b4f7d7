package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	version := os.Getenv("VERSION")
	if raw, err := os.ReadFile("VERSION"); err == nil { // deployed releases have this file
		version = strings.TrimSpace(string(raw))
	}
	if version == "broken" {
		return errors.New("this release is broken")
	}
	if notes := os.Getenv("NOTES"); notes != "" {
		if err := recordStart(notes, version); err != nil {
			return err
		}
	}
	if work, err := time.ParseDuration(os.Getenv("WORK")); err == nil {
		time.Sleep(work)
		return nil
	}
	if os.Getenv("DATAGRAMS") != "" {
		return serveUDP(version)
	}
	l, err := listen()
	if err != nil {
		return err
	}
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	protocols.SetUnencryptedHTTP2(true) // as a gRPC worker
	return (&http.Server{Handler: newHandler(version), Protocols: &protocols, ReadHeaderTimeout: time.Minute}).Serve(l)
}

// recordStart takes the app's lock, and records this start and whether another worker still held the lock. The kernel releases the lock
// however the process exits.
func recordStart(dir, version string) error {
	app := os.Getenv("MESHNODE_APP")
	lock, err := os.OpenFile(filepath.Join(dir, app+".lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	note := "begins"
	err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if err != nil {
		note = "beside"
	}
	f, err := os.OpenFile(filepath.Join(dir, app+".notes"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = fmt.Fprintf(f, "%s %d %s %d %s\n", note, time.Now().UnixMilli(), os.Getenv("MESHNODE_NODE"), os.Getpid(), version)
	if err != nil || note == "begins" {
		return err
	}
	return syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)
}

func listen() (net.Listener, error) {
	if os.Getenv("LISTEN_FDS") == "1" && os.Getenv("LISTEN_PID") == strconv.Itoa(os.Getpid()) {
		return net.FileListener(os.NewFile(3, "listen"))
	}
	return net.Listen("tcp", "127.0.0.1:"+os.Getenv("PORT"))
}

// identity returns the JSON line that identifies this worker in every response.
func identity(version string) []byte {
	raw, err := json.Marshal(map[string]any{"app": os.Getenv("MESHNODE_APP"), "version": version, "secret": os.Getenv("SECRET"), "node": os.Getenv("MESHNODE_NODE"), "pid": os.Getpid()})
	if err != nil {
		panic(err)
	}
	return append(raw, '\n')
}

func newHandler(version string) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /registers/", readRegister)
	mux.HandleFunc("PUT /registers/", writeRegister)
	mux.HandleFunc("/messages/", onWebSocket(countMessages))
	mux.HandleFunc("/flood", onWebSocket(floodMessages))
	mux.HandleFunc("/events", floodEvents)
	mux.HandleFunc("/poll", awaitNews)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != "" {
			onWebSocket(echo)(w, r)
			return
		}
		_, _ = w.Write(identity(version))
		_ = http.NewResponseController(w).Flush()
		ms, _ := strconv.Atoi(r.URL.Query().Get("ms"))
		time.Sleep(time.Duration(ms) * time.Millisecond)
		_, _ = io.WriteString(w, "end\n")
	})
	return mux
}

// serveUDP replies to each datagram with its text and the worker's identity.
func serveUDP(version string) error {
	c, err := net.ListenPacket("udp", "127.0.0.1:"+os.Getenv("PORT"))
	if err != nil {
		return err
	}
	buf := make([]byte, 2048)
	for {
		n, from, err := c.ReadFrom(buf)
		if err != nil {
			return err
		}
		_, _ = c.WriteTo(append(append(buf[:n:n], ' '), identity(version)...), from)
	}
}
