package api

import (
	"context"
	"net/http"
	"net/url"
	"regexp"
)

// operatorHeader carries Client.Operator. Older versions ignore it.
const operatorHeader = "Meshnode-Operator"

// operatorName has an @, so a name that a client claims never looks like one that the kernel has confirmed.
var operatorName = regexp.MustCompile(`^[\pL\pN ._\[\]-]{1,64}@[\pL\pN._-]{1,64}$`)

// withOperatorName adds the client's own name to its Caller. It only labels changes, and grants nothing.
func withOperatorName(r *http.Request) *http.Request {
	caller := CallerOf(r.Context())
	name, _ := url.PathUnescape(r.Header.Get(operatorHeader))
	if caller.Via != ViaSocket || !operatorName.MatchString(name) {
		return r
	}
	caller.Login = name
	return r.WithContext(context.WithValue(r.Context(), callerKey{}, caller))
}
