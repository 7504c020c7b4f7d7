package main

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/websocket"
)

// These pauses stand for the queries of a database.
const (
	queryTime  = 15 * time.Millisecond
	searchTime = 600 * time.Millisecond
)

// page is what the templates can show. Handlers set Title, Text and Products, and render sets the rest.
type page struct {
	Title    string
	Text     string
	Products []product

	Banner string
	Server string
	Cart   cart
}

func (s *shop) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", s.handleHome)
	mux.HandleFunc("GET /products/{id}", s.handleProduct)
	mux.HandleFunc("GET /search", s.handleSearch)
	mux.HandleFunc("GET /cart", s.handleCart)
	mux.HandleFunc("POST /cart", s.handleAdd)
	mux.HandleFunc("POST /coupon", s.handleCoupon)
	mux.HandleFunc("POST /checkout", s.handleCheckout)
	mux.Handle("GET /live", websocket.Handler(s.handleLive))
	mux.HandleFunc("/", s.handleNotFound)
	return mux
}

func (s *shop) handleHome(w http.ResponseWriter, r *http.Request) {
	time.Sleep(queryTime)
	s.render(w, r, http.StatusOK, "list.html", page{
		Title:    "Good tea, slowly made",
		Text:     "Six teas from small gardens, packed on the day that you order.",
		Products: s.products,
	})
}

func (s *shop) handleProduct(w http.ResponseWriter, r *http.Request) {
	time.Sleep(queryTime)
	p, ok := s.findProduct(r.PathValue("id"))
	if !ok {
		s.handleNotFound(w, r)
		return
	}
	s.render(w, r, http.StatusOK, "product.html", page{Title: p.Name, Products: []product{p}})
}

// handleSearch is the slow route.
func (s *shop) handleSearch(w http.ResponseWriter, r *http.Request) {
	time.Sleep(searchTime)
	query := r.FormValue("q")
	var found []product
	for _, p := range s.products {
		if strings.Contains(strings.ToLower(p.Name+" "+p.Description), strings.ToLower(query)) {
			found = append(found, p)
		}
	}
	fmt.Printf("slow query: the search for %q took %s\n", query, searchTime)
	text := fmt.Sprintf("%d of %d teas match “%s”.", len(found), len(s.products), query)
	s.render(w, r, http.StatusOK, "list.html", page{Title: "Search", Text: text, Products: found})
}

func (s *shop) handleNotFound(w http.ResponseWriter, r *http.Request) {
	s.render(w, r, http.StatusNotFound, "message.html", page{Title: "Not found", Text: "We have no such page."})
}

func (s *shop) findProduct(id string) (product, bool) {
	for _, p := range s.products {
		if strconv.Itoa(p.ID) == id {
			return p, true
		}
	}
	return product{}, false
}

func (s *shop) render(w http.ResponseWriter, r *http.Request, status int, name string, p page) {
	p.Banner = s.banner
	p.Server = s.server
	p.Cart = s.readCart(r)
	// The buffer keeps a broken template from sending half a page with status 200.
	var html bytes.Buffer
	if err := s.pages.ExecuteTemplate(&html, name, p); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		http.Error(w, "This page is broken.", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Length", strconv.Itoa(html.Len()))
	w.WriteHeader(status)
	_, _ = html.WriteTo(w) // the visitor may have left
}
