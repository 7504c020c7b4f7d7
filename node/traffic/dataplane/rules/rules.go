package rules

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"meshnode/balancer/web"
	"meshnode/store/spec"
)

// Build returns the HTTP engine's rules for a part of a site, or nil if it has none. The caller adds basic auth and error pages.
func Build(p Part) *web.Rules {
	w := p.Web
	if w.Rules.IsZero() &&
		len(w.Redirects) == 0 &&
		p.Strip == "" &&
		p.Port == 0 {
		return nil
	}
	return &web.Rules{
		Redirects:       web.NewRedirects(convertRedirects(w.Redirects)),
		Access:          web.NewAccess(parseNetworks(w.Rules.Allow), parseNetworks(w.Rules.Deny)),
		ResponseHeaders: web.NewHeaderEdits(parseHeaderChanges(w.Rules.Headers)),
		ErrorHeaders:    web.NewHeaderEdits(slices.DeleteFunc(parseHeaderChanges(w.Rules.Headers), enablesCaching)),
		RequestHeaders:  web.NewHeaderEdits(parseHeaderChanges(w.Rules.RequestHeaders)),
		StripPrefix:     p.Strip,
		Port:            p.Port,
	}
}

func convertRedirects(all []spec.Redirect) (out []web.Redirect) {
	for _, r := range all {
		host, path, subpaths := r.SplitFrom()
		out = append(out, web.Redirect{Host: host, Path: path, Below: subpaths, To: r.To, Code: r.Code})
	}
	return out
}

// parseNetworks expects validated input. The zero prefix stands for all addresses.
func parseNetworks(all []string) (out []netip.Prefix) {
	for _, text := range all {
		p, _ := spec.ParseNetwork(text)
		out = append(out, p)
	}
	return out
}

func parseHeaderChanges(lines []string) (out []web.HeaderEdit) {
	for _, line := range lines {
		f, _ := spec.ParseHeaderRule(line) // already validated
		out = append(out, web.HeaderEdit{Name: f.Name, Value: f.Value, Append: f.Add})
	}
	return out
}

// enablesCaching reports whether a header makes a response cacheable. A cached error would outlast the failure.
func enablesCaching(c web.HeaderEdit) bool {
	value := strings.ToLower(c.Value)
	return strings.EqualFold(c.Name, "Expires") || (strings.EqualFold(c.Name, "Cache-Control") &&
		(strings.Contains(value, "public") || (strings.Contains(value, "max-age=") && !strings.Contains(value, "max-age=0"))))
}

// FindErrorPage returns the file for a status or its class (such as "5xx"), or "" if there is none.
func FindErrorPage(pages map[string]string, status int) string {
	if file := pages[strconv.Itoa(status)]; file != "" {
		return file
	}
	return pages[strconv.Itoa(status/100)+"xx"]
}
