package main

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

// cartCookie lists product IDs, like "1.4.4". So the cart outlasts deploys and lost servers, and any worker can serve it.
const cartCookie = "cart"

type cart []product

// Total returns the price of all items in euros.
func (c cart) Total() int {
	total := 0
	for _, p := range c {
		total += p.Euros
	}
	return total
}

func (s *shop) readCart(r *http.Request) cart {
	cookie, err := r.Cookie(cartCookie)
	if err != nil {
		return nil
	}
	var c cart
	for id := range strings.SplitSeq(cookie.Value, ".") {
		if p, ok := s.findProduct(id); ok {
			c = append(c, p)
		}
	}
	return c
}

func writeCart(w http.ResponseWriter, c cart) {
	var ids []string
	for _, p := range c {
		ids = append(ids, strconv.Itoa(p.ID))
	}
	http.SetCookie(w, &http.Cookie{Name: cartCookie, Value: strings.Join(ids, "."), HttpOnly: true, SameSite: http.SameSiteLaxMode})
}

func (s *shop) handleCart(w http.ResponseWriter, r *http.Request) {
	s.render(w, r, http.StatusOK, "cart.html", page{Title: "Your cart"})
}

func (s *shop) handleAdd(w http.ResponseWriter, r *http.Request) {
	p, ok := s.findProduct(r.FormValue("id"))
	if !ok {
		s.handleNotFound(w, r)
		return
	}
	writeCart(w, append(s.readCart(r), p))
	http.Redirect(w, r, "/cart", http.StatusSeeOther)
}

// handleCoupon is the failing route.
func (s *shop) handleCoupon(w http.ResponseWriter, r *http.Request) {
	fmt.Fprintf(os.Stderr, "Error: redeem coupon %q: table \"coupons\" does not exist\n", r.FormValue("code"))
	s.render(w, r, http.StatusInternalServerError, "message.html", page{
		Title: "Coupons are out of order",
		Text:  "This route fails on purpose. The dashboard shows the failure, and what the worker has logged.",
	})
}

func (s *shop) handleCheckout(w http.ResponseWriter, r *http.Request) {
	c := s.readCart(r)
	if len(c) == 0 {
		http.Redirect(w, r, "/cart", http.StatusSeeOther)
		return
	}
	time.Sleep(3 * queryTime)
	order := 10000 + rand.N(90000)
	fmt.Printf("order %d: %d items, €%d\n", order, len(c), c.Total())
	writeCart(w, nil)
	r.Header.Del("Cookie") // the page shows the emptied cart
	text := fmt.Sprintf("Order %d for €%d is in the shop's log. This is a demo, so no tea will arrive.", order, c.Total())
	s.render(w, r, http.StatusOK, "message.html", page{Title: "Thank you", Text: text})
}
