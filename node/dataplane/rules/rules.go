package rules

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"meshnode/balancer/proxy/web"
	"meshnode/store/spec"
)

// Of says what the engine does in a part of a site; nil = it does nothing. The guard and the pages are left to the caller.
func Of(p Part) *web.Rules {
	w := p.Web
	if w.Rules.IsZero() && len(w.Redirects) == 0 && p.Strip == "" && p.Port == 0 {
		return nil
	}
	return &web.Rules{
		Redirects: web.NewRedirects(redirects(w.Redirects)),
		Access:    web.NewAccess(networks(w.Rules.Allow), networks(w.Rules.Deny)),
		Answers:   web.NewChanges(changes(w.Rules.Headers)),
		Errors:    web.NewChanges(slices.DeleteFunc(changes(w.Rules.Headers), keeps)),
		Requests:  web.NewChanges(changes(w.Rules.RequestHeaders)),
		Strip:     p.Strip,
		Port:      p.Port,
	}
}

func redirects(all []spec.Redirect) (out []web.Redirect) {
	for _, r := range all {
		host, path, below := r.Host()
		out = append(out, web.Redirect{Host: host, Path: path, Below: below, To: r.To, Code: r.Code})
	}
	return out
}

// networks reads what was checked. All addresses are the zero network.
func networks(all []string) (out []netip.Prefix) {
	for _, text := range all {
		p, _ := spec.Network(text)
		out = append(out, p)
	}
	return out
}

func changes(lines []string) (out []web.Change) {
	for _, line := range lines {
		f, _ := spec.ReadField(line) // which was checked
		out = append(out, web.Change{Name: f.Name, Value: f.Value, More: f.More})
	}
	return out
}

// keeps reports whether a field has caches keep an answer. An error would stay there when it is over.
func keeps(c web.Change) bool {
	value := strings.ToLower(c.Value)
	return strings.EqualFold(c.Name, "Expires") || strings.EqualFold(c.Name, "Cache-Control") && (strings.Contains(value, "public") || strings.Contains(value, "max-age=") && !strings.Contains(value, "max-age=0"))
}

// PageOf is the file for a status, or for its class; empty = there is none.
func PageOf(pages map[string]string, status int) string {
	if file := pages[strconv.Itoa(status)]; file != "" {
		return file
	}
	return pages[strconv.Itoa(status/100)+"xx"]
}
