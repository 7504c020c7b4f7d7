package spec

import (
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
)

// Limits of Edge.
const (
	// MaxRateRequests and MaxRateSeconds are the upper bounds of a Rate's fields.
	MaxRateRequests = 1 << 20
	MaxRateSeconds  = 86400
	// DefaultResponseSeconds is the default ResponseTimeout.
	DefaultResponseSeconds = 120
	// MaxClientCA is the maximum size of ClientCA in bytes.
	MaxClientCA = 32 << 10
)

// Edge holds the proxy features applied to an app's requests in addition to forwarding.
type Edge struct {
	// AccessLog logs each request that arrives through a node.
	AccessLog bool `json:"access_log,omitempty"`
	// RateLimit bounds the requests of one client on each node.
	RateLimit Rate `json:"rate_limit,omitzero"`
	// MaintenancePage is the absolute path of a file that clients get while the app is stopped or has no worker.
	MaintenancePage string `json:"maintenance_page,omitempty"`
	// Compress is true if text responses are compressed for clients that accept it.
	Compress bool `json:"compress,omitempty"`
	// Cache is true if the nodes store the responses that have s-maxage.
	Cache bool `json:"cache_pages,omitempty"`
	// ResponseTimeout is how long a worker may take until its response begins (seconds); 0 for 120, negative for no limit.
	ResponseTimeout float64 `json:"response_timeout,omitempty"`
	// ClientCA is a list of CA certificates (PEM), one of which must have signed each client's certificate.
	ClientCA string `json:"client_ca,omitempty"`
}

// Rate is the number of requests allowed per period, in a burst or spread out.
type Rate struct {
	// Requests is the number of requests; 0 for no limit.
	Requests int `json:"requests"`
	// Seconds is the length of the period.
	Seconds float64 `json:"seconds"`
}

func (r Rate) validate(key string) error {
	if r != (Rate{}) &&
		(r.Requests < 1 ||
			r.Requests > MaxRateRequests ||
			!(r.Seconds >= 0.001 && r.Seconds <= MaxRateSeconds)) {
		return fmt.Errorf("%s: must be 1 to %d requests in a time up to a day", key, MaxRateRequests)
	}
	return nil
}

// validate checks the options of the site w. passable requires valid UTF-8 without NUL bytes.
func (e Edge) validate(w Web) error {
	problems := []error{e.RateLimit.validate("web.rate_limit"),
		validateRange("web.response_timeout", max(e.ResponseTimeout, 0), MaxTimeout)}
	if p := e.MaintenancePage; p != "" && (!filepath.IsAbs(p) || !passable(p)) {
		problems = append(problems, fmt.Errorf("web.maintenance_page: %q is not an absolute path", clip(p)))
	}
	if e.ClientCA != "" {
		problems = append(problems, validateClientCA(e.ClientCA))
		if len(w.Hosts) == 0 || w.TLS == TLSOff {
			problems = append(problems, errors.New("web.client_ca: certificates of clients need hosts that are served over TLS"))
		}
	}
	return errors.Join(problems...)
}

func validateClientCA(text string) error {
	if len(text) > MaxClientCA {
		return fmt.Errorf("web.client_ca: %d bytes, at most %d are allowed", len(text), MaxClientCA)
	}
	found := 0
	for rest := []byte(text); ; found++ {
		var b *pem.Block
		if b, rest = pem.Decode(rest); b == nil {
			break
		}
		if b.Type != "CERTIFICATE" {
			return fmt.Errorf("web.client_ca: holds a %s, but only certificates are allowed", clip(b.Type))
		}
	}
	if found == 0 {
		return errors.New("web.client_ca: holds no certificate (PEM)")
	}
	return nil
}
