package certs

import (
	"context"
	"encoding/json"
	"errors"
	"regexp"
	"time"

	"github.com/caddyserver/certmagic"
	"github.com/mholt/acmez/v3/acme"

	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// Let's Encrypt takes five failed validations of a name from an account, and one more every twelve minutes: a bucket of tokens (Rate Limits, Authorization Failures per Identifier per
// Account). What is beyond that it refuses, right or wrong. Other CAs are known to take no fewer.
const (
	allowance = 5
	refill    = 12 * time.Minute
	reserve   = 2 // of them are left for a retry after the operator's fix
)

// triesPrefix begins the names of secrets that say how it stands with a host at a CA; behind it stand the CA and the host.
const triesPrefix = acmePrefix + "tries/"

// tries is how often a CA has looked in vain whether a host is this cluster's, and when it may look again. It is kept in the configuration: the CA goes on counting when another server
// leads. All times are in seconds of Unix time.
type tries struct {
	Asked  string `json:"asked"`            // for which releases and which account; others have it tried soon
	Why    string `json:"why,omitempty"`    // there is no certificate; empty = that is not known yet
	Next   int64  `json:"next,omitempty"`   // try
	Fails  int    `json:"fails,omitempty"`  // in a row (count)
	Full   int64  `json:"full,omitempty"`   // is the CA's allowance then
	Way    string `json:"way,omitempty"`    // in which the CA has found nothing last: a type of challenge
	Outage bool   `json:"outage,omitempty"` // the CA has decided nothing, and another leader may reach it

	Records       string `json:"records,omitempty"` // the host's addresses at the last look
	RecordChanges int    `json:"record_changes,omitempty"`
}

// spent is when the allowance is full again after a failure at a time.
func spent(full int64, now time.Time) int64 {
	return max(full, now.Unix()) + int64(refill/time.Second)
}

// free is when the CA takes another failure and so many more.
func (r tries) free(now time.Time, more int) time.Time {
	full := min(r.Full, now.Add(allowance*refill).Unix()) // of a server whose clock was wrong
	at := time.Unix(full, 0).Add(-time.Duration(allowance-1-more) * refill)
	if at.Before(now) {
		return now
	}
	return at
}

// way is how the CA is to look for a host: at port 80, or by TLS at port 443. One failure has the other one tried next, and what has turned out well is kept to.
func (h *order) way() string {
	if certmagic.SubjectIsIP(h.host) {
		return acme.ChallengeTypeHTTP01
	}
	return other(h.tries.Way)
}

func other(way string) string {
	if way == acme.ChallengeTypeHTTP01 {
		return acme.ChallengeTypeTLSALPN01
	}
	return acme.ChallengeTypeHTTP01
}

// worth is what of it the next leader needs.
func (r tries) worth() tries {
	if r.Why != "" || r.Full > 0 {
		return r
	}
	if r.Way != acme.ChallengeTypeHTTP01 { // which is the first one anyway
		return tries{}
	}
	return tries{Way: r.Way}
}

func triesName(c *spec.Cluster, host string) string {
	return triesPrefix + certmagic.StorageKeys.Safe(issuerOf(c)) + "/" + host
}

// triesOf is how it stands with a host at the present CA.
func (t *Terminator) triesOf(c *spec.Cluster, host string) tries {
	return t.triesAt(c, triesName(c, host))
}

func (t *Terminator) triesAt(c *spec.Cluster, name string) (r tries) {
	if s, ok := c.Secrets[name]; ok {
		if text, err := t.vault.open(name, s); err != nil || json.Unmarshal([]byte(text), &r) != nil {
			return tries{}
		}
	}
	return r
}

// keep writes down how it stands with a host, for the next leader and for operators.
func (o *orders) keep(ctx context.Context, h *order) {
	c := o.t.vault.cluster.State()
	if now, next := o.t.triesOf(c, h.host), h.tries.worth(); now != next {
		var err error
		if name := triesName(c, h.host); next != (tries{}) {
			var text []byte
			if text, err = json.Marshal(next); err == nil {
				_, err = o.t.vault.put(ctx, name, string(text), fsm.Any)
			}
		} else if _, err = o.t.vault.drop(ctx, name, fsm.Any); gone(err) {
			err = nil
		}
		if err != nil && ctx.Err() == nil {
			o.t.log.Warn("the next leader does not hear how an order went", "what", h.host, "err", err)
		}
	}
	why := ""
	if h.tries.Why != "" {
		why = untilNext(h.tries.Why, time.Unix(h.tries.Next, 0))
	}
	if o.t.failure(c, h.host) != why {
		o.t.fail(ctx, h.host, why)
	}
}

// retryAfter is how Let's Encrypt says when one of its limits allows more.
var retryAfter = regexp.MustCompile(`retry after (\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC`)

// limited reports whether the CA has refused to look because of one of its limits, and until when; the zero time where it does not say.
func limited(err error) (until time.Time, is bool) {
	p := acme.Problem{}
	if !errors.As(err, &p) || p.Type != acme.ProblemTypeRateLimited {
		return until, false
	}
	if m := retryAfter.FindStringSubmatch(p.Detail); m != nil {
		until, _ = time.Parse(time.DateTime, m[1])
	}
	return until, true
}
