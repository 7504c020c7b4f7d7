package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestCounterHidesNoLoss(t *testing.T) {
	answer := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}
	}
	cutShort := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Length", "100")
		answer(200, "tea")(w, r)
	}
	var calls atomic.Int32
	dropSecond := func(w http.ResponseWriter, r *http.Request) {
		if calls.Add(1) == 2 {
			panic(http.ErrAbortHandler)
		}
		answer(200, "tea")(w, r)
	}
	tests := []struct {
		name       string
		wantStatus int
		handler    http.HandlerFunc
		want       string
	}{
		{"the page", 200, answer(200, "tea"), "2 answered, 0 failed on purpose, 0 lost"},
		{"the failing route", 500, answer(500, "tea"), "0 answered, 2 failed on purpose, 0 lost"},
		{"another error on the failing route", 500, answer(500, "panic"), "0 answered, 0 failed on purpose, 2 lost"},
		{"an error on another route", 200, answer(500, "tea"), "0 answered, 0 failed on purpose, 2 lost"},
		{"half a page", 200, cutShort, "0 answered, 0 failed on purpose, 2 lost"},
		{"a loss that a retry would hide", 200, dropSecond, "1 answered, 0 failed on purpose, 1 lost"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			shop := httptest.NewServer(tt.handler)
			defer shop.Close()
			v := newVisitors(shop.URL)
			for range 2 {
				v.visit(t.Context(), request{http.MethodGet, "/", tt.wantStatus, "tea"})
			}
			if got := v.counter(); got != "requests: "+tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
