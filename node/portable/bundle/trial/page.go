package trial

import (
	"bytes"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/html"
)

const (
	// MaxPageBytes is how much of a page is read.
	MaxPageBytes = 2 << 20
	maxLinks     = 100
)

// listLinks returns the scripts and styles that a page loads from its own host.
func listLinks(page []byte, address *url.URL) (links []*url.URL) {
	base, tokens := address, html.NewTokenizer(bytes.NewReader(page))
	for tokens.Next() != html.ErrorToken && len(links) < maxLinks {
		tag, attributes := tokens.Token(), make(map[string]string)
		for _, a := range tag.Attr {
			attributes[a.Key] = strings.TrimSpace(a.Val)
		}
		target, roles := attributes["href"], strings.Fields(strings.ToLower(attributes["rel"]))
		if tag.Data == "script" {
			target = attributes["src"]
		}
		isCode := tag.Data == "script" ||
			(tag.Data == "link" && (slices.Contains(roles, "stylesheet") || slices.Contains(roles, "modulepreload")))
		link, err := base.Parse(strings.ReplaceAll(target, `\`, "/")) // as browsers do
		switch {
		case err != nil || target == "":
		case tag.Data == "base" && base == address:
			base = link
		case isCode && link.Host == address.Host:
			links = append(links, link)
		}
	}
	return links
}

// isWithin reports whether a URL path is prefix or below it. Every path is within "".
func isWithin(name, prefix string) bool { return strings.HasPrefix(name+"/", prefix+"/") }
