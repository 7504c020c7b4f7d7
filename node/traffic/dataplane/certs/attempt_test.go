package certs

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mholt/acmez/v3/acme"
)

// fakeCA is an in-memory ACME server. The function handles all requests except for the directory and nonces.
type fakeCA func(w http.ResponseWriter, r *http.Request)

func (f fakeCA) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Replay-Nonce", "n")
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Location", "https://ca.test/made")
	switch r.URL.Path {
	case "/directory":
		fmt.Fprint(w, `{"newNonce":"https://ca.test/nonce","newAccount":"https://ca.test/account","newOrder":"https://ca.test/order",
			"renewalInfo":"https://ca.test/advice","meta":{"profiles":{"shortlived":"x"}}}`)
	case "/nonce":
	default:
		f(w, r)
	}
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

func (f fakeCA) client(term *Terminator) *caClient {
	return &caClient{issuer: "ca", storage: &storage{vault: &term.vault},
		Client: &acme.Client{Directory: "https://ca.test/directory", HTTPClient: &http.Client{Transport: f}}}
}

func TestRenewalTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun, p := time.Now(), newRoot(t).pair("a.test")
		day := func(n int) time.Time { return begun.UTC().AddDate(0, 0, n) } // local days can have 23 or 25 hours
		p.cert.Leaf.NotBefore, p.cert.Leaf.NotAfter = begun, day(90)
		for _, tt := range []struct{ from, to, first, last int }{{0, 0, 60, 60}, {10, 20, 10, 20}, {70, 85, 70, 85}, {86, 89, 60, 60}} {
			requests := 0
			a := fakeCA(func(w http.ResponseWriter, _ *http.Request) {
				if requests++; tt.to == 0 {
					w.WriteHeader(http.StatusNotFound)
					return
				}
				w.Header().Set("Retry-After", "3600")
				fmt.Fprintf(w, `{"suggestedWindow":{"start":%q,"end":%q}}`,
					day(tt.from).Format(time.RFC3339), day(tt.to).Format(time.RFC3339))
			}).client(new(Terminator))
			h := &hostState{current: storedCert{keyPair: p}}
			at := a.renewalTime(t.Context(), h)
			if at.Before(day(tt.first)) || at.After(day(tt.last)) {
				t.Errorf("%+v: got %v after the start", tt, at.Sub(begun))
			}
			for range 2 {
				time.Sleep(40 * time.Minute)
				if again := a.renewalTime(t.Context(), h); !again.Equal(at) {
					t.Errorf("%+v: the time moved from %v to %v", tt, at, again)
				}
			}
			if tt.to > 0 && requests != 2 {
				t.Errorf("%+v: the CA was asked %d times, want 2", tt, requests)
			}
		}
	})
}

func TestChallengeThatIsChosen(t *testing.T) {
	const web, alpn, dns = acme.ChallengeTypeHTTP01, acme.ChallengeTypeTLSALPN01, acme.ChallengeTypeDNS01
	for _, tt := range []struct {
		preferred string
		hook      *dnsHook
		offered   []string
		want      string
	}{
		{web, &dnsHook{}, []string{dns, alpn, web}, web}, {alpn, nil, []string{web, alpn}, alpn},
		{web, &dnsHook{}, []string{dns, alpn}, alpn},
		{web, &dnsHook{}, []string{dns}, dns}, {web, nil, []string{dns}, ""},
	} {
		var offered []acme.Challenge
		for _, kind := range tt.offered {
			offered = append(offered, acme.Challenge{Type: kind})
		}
		got, err := (&attempt{caClient: &caClient{hook: tt.hook}, challengeType: tt.preferred}).chooseChallenge(offered)
		if got.Type != tt.want || (err != nil) != (tt.want == "") {
			t.Errorf("%+v: got %q, %v", tt, got.Type, err)
		}
	}
}

// payloadOf returns the decoded payload of a signed ACME request.
func payloadOf(t *testing.T, r *http.Request) string {
	t.Helper()
	var signed struct{ Payload string }
	err := json.NewDecoder(r.Body).Decode(&signed)
	text, decodeErr := base64.RawURLEncoding.DecodeString(signed.Payload)
	if err := errors.Join(err, decodeErr); err != nil {
		t.Error(err)
	}
	return string(text)
}

func TestOrderFromAccountToCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		term, root := startNode(t), newRoot(t)
		cert, _ := root.issue(nil, "a.test")
		var steps []string
		var requests string
		authorization := "pending"
		a := attempt{host: "a.test", challengeType: acme.ChallengeTypeHTTP01, current: storedCert{keyPair: root.pair("a.test")},
			onValidation: func(over bool) { steps = append(steps, fmt.Sprint("over=", over)) }}
		a.caClient = fakeCA(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet { // renewal information
				w.WriteHeader(http.StatusNotFound)
				return
			}
			payload := payloadOf(t, r)
			steps, requests = append(steps, r.URL.Path), requests+payload
			switch r.URL.Path {
			case "/order":
				if strings.Contains(payload, "replaces") {
					w.Header().Set("Content-Type", "application/problem+json")
					w.WriteHeader(http.StatusConflict)
					fmt.Fprint(w, `{"type":"urn:ietf:params:acme:error:alreadyReplaced","status":409}`)
					return
				}
				fmt.Fprint(w, `{"authorizations":["https://ca.test/proof"],"finalize":"https://ca.test/finalize"}`)
			case "/proof":
				fmt.Fprintf(w, `{"status":%q,"identifier":{"type":"dns","value":"a.test"},
					"challenges":[{"type":"http-01","token":"t","url":"https://ca.test/look"}]}`, authorization)
			case "/finalize":
				fmt.Fprint(w, `{"status":"valid","certificate":"https://ca.test/chain"}`)
			case "/chain":
				w.Header().Set("Content-Type", "application/pem-certificate-chain")
				fmt.Fprint(w, cert)
			case "/look":
				if strings.Contains(secretNames(term), challengeDir) {
					authorization = "valid"
				}
				fallthrough
			default:
				fmt.Fprint(w, `{"status":"valid"}`)
			}
		}).client(term)
		a.email = "ann@a.test"
		order := func(want string, parts ...string) {
			t.Helper()
			steps, requests = nil, ""
			err := a.run(t.Context())
			if got := strings.Join(steps, " "); got != want || err != nil {
				t.Fatalf("got %s, %v, want %s", got, err, want)
			}
			if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(requests, part) }) {
				t.Errorf("want %v in %s", parts, requests)
			}
		}
		order("/account /order /order /proof over=false /look /proof over=true /finalize /chain",
			"mailto:ann@a.test", `"termsOfServiceAgreed":true`, `"type":"dns"`)
		names := secretNames(term)
		if strings.Contains(names, challengeDir) || strings.Count(names, "/a.test/a.test.") != 3 {
			t.Errorf("got %s, want three files of the host and no challenge", names)
		}
		order("") // the stored certificate is newer than the one to renew
		a.host, a.current = "192.0.2.1", storedCert{}
		order("/order /proof /finalize /chain", `"type":"ip"`, `"profile":"shortlived"`)
	})
}

func secretNames(term *Terminator) string {
	return fmt.Sprint(slices.Sorted(maps.Keys(term.vault.cluster.State().Secrets)))
}

func TestNamesThatAPublicCAIsAskedFor(t *testing.T) {
	for host, want := range map[string]bool{
		"myexample.com": true, "shop.latest.org": true, "example.com": false, "a.example.org": false, "a.test": false, "shop": false,
		"a.localhost": false, "10.0.0.1": false,
	} {
		if got := isPublicName(host); got != want {
			t.Errorf("%s: got %v, want %v", host, got, want)
		}
	}
}
