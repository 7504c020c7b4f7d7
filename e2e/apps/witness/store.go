package main

import (
	"errors"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"time"
)

// storedFile returns the file, outside the worker, that the last part of a request's path names.
func storedFile(r *http.Request) string {
	return filepath.Join(os.Getenv("STORE"), path.Base(r.URL.Path))
}

// readRegister responds with a register's value, which is empty before the first write.
func readRegister(w http.ResponseWriter, r *http.Request) {
	value, err := os.ReadFile(storedFile(r))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_, _ = w.Write(value)
}

// writeRegister stores the body after ?ms= milliseconds. Like most handlers, it goes on when its client has left.
func writeRegister(w http.ResponseWriter, r *http.Request) {
	value, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	ms, _ := strconv.Atoi(r.URL.Query().Get("ms"))
	time.Sleep(time.Duration(ms) * time.Millisecond)
	err = replaceFile(storedFile(r), value)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

// replaceFile is atomic, so the store itself is linearizable.
func replaceFile(name string, content []byte) error {
	f, err := os.CreateTemp(filepath.Dir(name), "next")
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write(content)
	if err != nil {
		return err
	}
	return os.Rename(f.Name(), name)
}
