package api

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
	"unicode/utf8"
)

// operatorHeader carries Client.Operator.
const operatorHeader = "Meshnode-Operator"

// operatorName has an @, so a name that a client claims never looks like one that the kernel has confirmed.
// It has no counts, since compiling them for all of Unicode's letters would cost every command 10 ms.
var operatorName = regexp.MustCompile(`^([\pL\pN ._\[\]-]+)@([\pL\pN._-]+)$`)

// maxNamePart limits the characters on each side of the @.
const maxNamePart = 64

func isOperatorName(name string) bool {
	parts := operatorName.FindStringSubmatch(name)
	return parts != nil && max(utf8.RuneCountInString(parts[1]), utf8.RuneCountInString(parts[2])) <= maxNamePart
}

// withOperatorName adds the client's own name to its Caller. It only labels changes, and grants nothing.
func withOperatorName(r *http.Request) *http.Request {
	caller := CallerOf(r.Context())
	name, _ := url.PathUnescape(r.Header.Get(operatorHeader))
	if caller.Via != ViaSocket || !isOperatorName(name) {
		return r
	}
	caller.Login = name
	return r.WithContext(context.WithValue(r.Context(), callerKey{}, caller))
}
