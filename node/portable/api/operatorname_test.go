package api

import (
	"context"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestOperatorNameOnlyLabelsCallersAtTheSocket(t *testing.T) {
	for _, c := range []struct{ via, name, want string }{
		{ViaSocket, "zoë@laptop", "zoë@laptop"},
		{ViaSocket, "admin", ""},
		{ViaSocket, strings.Repeat("ë", 64) + "@laptop", strings.Repeat("ë", 64) + "@laptop"},
		{ViaSocket, strings.Repeat("a", 65) + "@laptop", ""},
		{ViaSocket, "alice@" + strings.Repeat("a", 65), ""},
		{ViaSocket, "a\x1b[2J@laptop", ""},
		{ViaRemote, "alice@laptop", ""},
	} {
		r := httptest.NewRequestWithContext(context.WithValue(t.Context(), callerKey{}, Caller{Via: c.via, UID: 0}), "GET", "/", nil)
		r.Header.Set(operatorHeader, url.PathEscape(c.name))
		got := CallerOf(withOperatorName(r).Context())
		if got != (Caller{Via: c.via, Login: c.want}) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
