package main

import (
	"encoding/json"
	"fmt"
	"html/template"
	"net/http"
	"os"
	"strings"
	"time"
)

type product struct {
	ID          int    `json:"id"`
	Name        string `json:"name"`
	Description string `json:"description"`
	Image       string `json:"image"`
	Euros       int    `json:"euros"`
}

type shop struct {
	products []product
	pages    *template.Template
	banner   string
	server   string // the name of the server that this worker runs on
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

// run serves until a signal ends the process. That loses no request, because meshnode drains a worker first.
func run() error {
	s, err := loadShop()
	if err != nil {
		return err
	}
	fmt.Printf("the shop opens with %d products\n", len(s.products))
	server := &http.Server{Addr: "127.0.0.1:" + os.Getenv("PORT"), Handler: s.routes(), ReadHeaderTimeout: time.Minute}
	return server.ListenAndServe()
}

func loadShop() (*shop, error) {
	catalog, err := os.ReadFile("products.json")
	if err != nil {
		return nil, err
	}
	var products []product
	if err := json.Unmarshal(catalog, &products); err != nil {
		return nil, fmt.Errorf("read products.json: %w", err)
	}
	banner, err := os.ReadFile("banner.txt")
	if err != nil {
		return nil, err
	}
	pages, err := template.ParseGlob("pages/*.html")
	if err != nil {
		return nil, err
	}
	return &shop{products: products, pages: pages, banner: strings.TrimSpace(string(banner)), server: os.Getenv("MESHNODE_NODE")}, nil
}
