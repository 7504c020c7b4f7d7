package web

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func testRedirectToTheWorkersOwnAddress(t *testing.T, at topology) {
	s := at.site(t, shopRules()) // they set X-Forwarded-Proto to https, except in /api
	s.worker("w", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Location", r.URL.Query().Get("to"))
		w.WriteHeader(http.StatusFound)
	})
	for _, c := range []struct {
		path, to, want string
		upload         int
	}{
		{"/x", "http://localhost:3000/login?a=b", "https://shop.test/login?a=b", 0},
		{"/x", "https://0.0.0.0:3000?a", "https://shop.test/?a", 0},
		{"/x", "http://[::1]:3000", "https://shop.test/", 0},
		{"/api/x", "http://127.0.0.1:3000/login", "http://shop.test/api/login", 0},
		{"/x", "http://localhost:3001/callback", "http://localhost:3001/callback", 0},
		{"/x", "http://localhost/", "http://localhost/", 0},
		{"/x", "http://other.test:3000/", "http://other.test:3000/", 0},
		{"/x", "/a?b=http://localhost:3000/", "/a?b=http://localhost:3000/", 0},
		{"/x", "http://localhost:3000/done", "/done", 1 << 20},
		{"/x", "http://localhost:3000//other.test", "/.//other.test", 1 << 20},
	} {
		head := fmt.Sprintf("POST %s?to=%s HTTP/1.1\r\nContent-Length: %d\r\n", c.path, url.QueryEscape(c.to), c.upload)
		resp, _ := parseResponse(t, s.fetch(head+shopEnd+strings.Repeat("x", c.upload)))
		if resp.Header.Get("Location") != c.want {
			t.Errorf("%s: %s to %s, want %s", c.to, resp.Status, resp.Header.Get("Location"), c.want)
		}
	}
}
