package cache

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/andybalholm/brotli"
	"github.com/klauspost/compress/gzip"

	"meshnode/balancer/web/http1"
)

// minBrotliLifetime spares the pages that are replaced before Brotli has paid off.
const minBrotliLifetime = 10 * time.Second

// Terms say for which requests, and for how long, a page may be stored.
type Terms struct {
	Fresh time.Duration // counted from the response
	Stale time.Duration // after that, while it is refreshed
	// Age is what the response had. ShowsAge is false if the app itself would send the page with no Age, and with the present Date.
	Age      time.Duration
	ShowsAge bool
	Vary     [][]byte
	Tags     []Tag
	// EndsWithAnyPurge is for a page with too many tags to list.
	EndsWithAnyPurge bool
}

// Page is a worker's response that is on its way to a visitor. No field may share its memory with anything.
type Page struct {
	Terms
	Key     []byte // of its URL
	Headers []http1.Header
	// Prepare makes the response ready for keeping, once its body is whole and decoded.
	Prepare func(Response) Response
}

// Fill collects the body of a page. It needs Finish or Abort. Its methods do nothing for nil.
type Fill struct {
	pages      *Pages
	ticket     Ticket
	page       Page
	key        string
	began      time.Duration
	body       []byte
	isTooLarge bool
}

// BeginFill returns nil if the store has no time or room for the page. request has the headers that the worker got.
func (p *Pages) BeginFill(t Ticket, pg Page, request []http1.Header) *Fill {
	key := string(appendVaried(slices.Clip(pg.Key), pg.Vary, request))
	if p.fills.Add(1) > maxLoads || (t.shelf.peek(key) == nil && !p.store.mayLoad(t.shelf)) {
		p.fills.Add(-1)
		p.store.counts.refused.Add(1)
		return nil
	}
	return &Fill{pages: p, ticket: t, page: pg, key: key, began: p.store.now()}
}

// Write adds a part of the body.
func (f *Fill) Write(part []byte) {
	if f == nil || f.isTooLarge {
		return
	}
	if len(f.body)+len(part) > MaxBody {
		f.body, f.isTooLarge = nil, true
		return
	}
	f.body = append(f.body, part...)
}

// Abort drops what has come.
func (f *Fill) Abort() {
	if f != nil {
		f.pages.fills.Add(-1)
	}
}

// Finish stores the page in the background, and then ends its lead, which may be nil.
func (f *Fill) Finish(lead *Lead) {
	go func() {
		defer f.pages.fills.Add(-1)
		isStored, wantsBrotli := f.store()
		lead.End(isStored) // a waiter may need another variant, or the page may have been purged meanwhile
		if wantsBrotli {
			f.ticket.shelf.addBrotli(f.key)
		}
	}()
}

func (f *Fill) store() (isStored, wantsBrotli bool) {
	r, err := decode(Response{Headers: f.page.Headers, Body: f.body})
	if err != nil || f.isTooLarge {
		return false, false
	}
	r = f.page.Prepare(r)
	shelf, store, terms := f.ticket.shelf, f.pages.store, f.page.Terms
	e := NewEntry(r)
	e.page = &page{tags: append(terms.Tags, EverythingTag()), endsWithAnyPurge: terms.EndsWithAnyPurge, showsAge: terms.ShowsAge,
		bornAt: f.began - terms.Age}
	e.page.version.Store(f.ticket.version)
	e.refreshAt.Store(int64(f.began + terms.Fresh))
	e.staleAt.Store(int64(f.began + terms.Fresh + terms.Stale))
	wantsBrotli = r.Compresses && terms.Fresh >= minBrotliLifetime && store.mayLoad(shelf)
	if wantsBrotli || shelf.peek(f.key) == nil {
		shelf.noteLoad(len(r.Body))
	}
	if r.Compresses {
		e = store.addGzip(e)
	}
	shelf.mu.Lock()
	defer shelf.mu.Unlock()
	shelf.put(f.key, e)
	shelf.put(string(f.page.Key), &Entry{vary: terms.Vary, page: &page{showsAge: terms.ShowsAge}})
	return true, wantsBrotli
}

// CanDecode reports whether a page with this Content-Encoding can be stored.
func CanDecode(encoding []byte) bool {
	return encoding == nil || http1.Is(encoding, "gzip") || http1.Is(encoding, "br")
}

var errTooLarge = errors.New("the body is too large")

// decode undoes the app's compression, because other visitors may accept another one.
func decode(r Response) (Response, error) {
	at := slices.IndexFunc(r.Headers, func(f http1.Header) bool { return http1.Is(f.Name, "content-encoding") })
	if at < 0 {
		r.Body = bytes.Clone(r.Body) // without the room to grow
		return r, nil
	}
	var from io.Reader
	var err error
	if http1.Is(r.Headers[at].Value, "br") {
		from = brotli.NewReader(bytes.NewReader(r.Body))
	} else if from, err = gzip.NewReader(bytes.NewReader(r.Body)); err != nil {
		return r, err
	}
	body, err := io.ReadAll(io.LimitReader(from, MaxBody+1))
	if err != nil {
		return r, err
	}
	if len(body) > MaxBody {
		return r, errTooLarge
	}
	r.Headers, r.Body = slices.Delete(r.Headers, at, at+1), bytes.Clone(body)
	for i, f := range r.Headers {
		if http1.Is(f.Name, "etag") {
			r.Headers[i].Value = weaken(f.Value)
		}
	}
	return r, nil
}
