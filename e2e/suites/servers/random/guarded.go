package random

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
)

// visitGuarded requests a random path that has an access rule or a redirect. Protected paths must stay protected whatever happens, and a
// redirect needs no worker.
func visitGuarded(v visit) error {
	rule := []struct {
		path, login string
		status      int
	}{{"/admin", "", http.StatusForbidden}, {"//%61dmin/x", "", http.StatusForbidden}, {"/staff", "", http.StatusUnauthorized}, {"/staff", "wrong", http.StatusUnauthorized}, {"/staff", secret, http.StatusOK}, {"/old/x", "", http.StatusMovedPermanently}}[rand.IntN(6)]
	req, err := http.NewRequestWithContext(context.Background(), http.MethodGet, v.scheme()+v.addr()+v.to.path+rule.path, nil)
	if err != nil {
		return err
	}
	req.Host = v.to.host
	if rule.login != "" {
		req.SetBasicAuth("ann", rule.login)
	}
	res, err := v.client.Do(req)
	v.markSent()
	if err != nil {
		return err
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(res.Body)
	switch {
	case err != nil:
		return err
	case res.StatusCode != rule.status || !slices.Equal(res.Header[markHeader], []string{"yes"}):
		return fmt.Errorf("%s with the password %q: status %d, %v: %.200q", rule.path, rule.login, res.StatusCode, res.Header, raw)
	case rule.status == http.StatusForbidden && string(raw) != helloText:
		return fmt.Errorf("%s has another page: %.200q", rule.path, raw)
	case rule.status == http.StatusOK:
		line, _, _ := bytes.Cut(raw, []byte("\n"))
		return v.checkIdentity(line)
	}
	return nil
}
