package api

import (
	"net/netip"
	"net/url"
	"strconv"
	"time"

	"meshnode/store/spec"
)

// MaxExplained is how many of the last decisions are told at most (count).
const MaxExplained = 64

// ExplainQuery asks how connections of an app are placed.
type ExplainQuery struct {
	App    string
	Node   string // Node that is asked about; empty = the one that answers
	Client string // Client is the IP address that the next connection is assumed to come from; it matters to the policy hash alone
	Count  int    // Count of the last decisions
}

// Explanation is how one node places the connections of an app that come in there.
type Explanation struct {
	App    string       `json:"app"`
	Node   string       `json:"node"`
	Policy string       `json:"policy"`
	Next   Decision     `json:"next"`           // the decision for a connection that arrived now
	Last   []Decision   `json:"last"`           // recent decisions, newest first
	Direct int          `json:"direct"`         // open connections that workers accepted directly, without a decision
	Hung   []HungWorker `json:"hung,omitempty"` // local workers that get connections only as a last resort
	// Suspects are the workers and servers to which this server gives almost no requests, because they fail more than the others.
	Suspects []Suspect `json:"suspects,omitempty"`
}

// Suspect is a worker or a server that fails clearly more requests than the others.
type Suspect struct {
	Node   string  `json:"node"`
	Worker string  `json:"worker,omitempty"` // number of the worker; missing for all workers of another server
	Failed float64 `json:"failed"`           // share of its last requests that failed, from 0 to 1
	Usual  float64 `json:"usual"`            // the same share of the others
}

// HungWorker is a worker that accepts no connections, though some wait.
type HungWorker struct {
	App    string  `json:"app"`
	Worker string  `json:"worker"`
	PID    int     `json:"pid"`
	For    float64 `json:"seconds"`
	Reason string  `json:"reason"`
}

// Decision is how one connection was placed. Times are in seconds.
type Decision struct {
	Time       time.Time   `json:"time"`
	Client     string      `json:"client,omitempty"`
	Policy     string      `json:"policy"`
	Kind       string      `json:"kind"`   // PlacedHere, PlacedThere or PlacedNowhere
	Target     string      `json:"target"` // worker or node
	Why        string      `json:"why"`    // a stable keyword for the reason
	Reason     string      `json:"reason"` // the same as a sentence
	Median     float64     `json:"median_seconds"`
	Hop        float64     `json:"hop_seconds"`
	Margin     float64     `json:"margin_seconds"`
	ZoneMargin float64     `json:"zone_margin_seconds"`
	Waiting    int         `json:"waiting"`
	Peers      int         `json:"peers"` // reporting peers that serve the app
	Considered []Candidate `json:"considered"`
}

// Kinds of a Decision.
const (
	PlacedHere    = "here"
	PlacedThere   = "forwarded"
	PlacedNowhere = "nowhere"
)

// Candidate is a node as a decision saw it. Times are in seconds.
type Candidate struct {
	Node     string  `json:"node"`
	Here     bool    `json:"here,omitempty"`
	Compared bool    `json:"compared"`
	State    string  `json:"state"` // "free", "full", "ejected", "silent", "refused", "no worker", "blocked", "hung"
	OtherZ   bool    `json:"other_zone,omitempty"`
	Workers  float64 `json:"workers"` // ready, by weight and slow start
	Open     float64 `json:"open"`    // short connections, estimated for peers
	Long     float64 `json:"long"`
	Free     int     `json:"free"` // places until max_connections; -1 = no limit
	Service  float64 `json:"service_seconds"`
	Expected float64 `json:"expected_seconds"` // expected wait, service and hop, which least_load compares
	Score    float64 `json:"score"`            // what the other policies compare; the lowest wins
	Age      float64 `json:"report_age_seconds"`
	Ejected  float64 `json:"ejected_seconds,omitempty"`  // remaining time of its ejection
	Distance float64 `json:"distance_seconds,omitempty"` // measured round trip to another server
}

func (ExplainQuery) from(r Request) (ExplainQuery, error) {
	v := r.http.URL.Query()
	q := ExplainQuery{App: r.App, Node: v.Get("node"), Client: v.Get("client")}
	if q.Client != "" {
		if _, err := netip.ParseAddr(q.Client); err != nil {
			return q, Errorf(CodeInvalid, "", "%q is not a valid client IP address", q.Client)
		}
	}
	var err error
	if q.Count, err = strconv.Atoi(v.Get("count")); err != nil || q.Count < 0 || q.Count > MaxExplained {
		return q, Errorf(CodeInvalid, "", "the number of decisions must be from 0 to %d", MaxExplained)
	}
	return q, nil
}

func (q ExplainQuery) values() url.Values {
	v := url.Values{"count": {strconv.Itoa(q.Count)}}
	if q.Node != "" {
		v.Set("node", q.Node)
	}
	if q.Client != "" {
		v.Set("client", q.Client)
	}
	return v
}

// LookRequest asks whether an app could start, before it does.
type LookRequest struct {
	App spec.App `json:"app"`
}

// Look is what a server has found.
type Look struct {
	Node   string `json:"node"`
	Error  string `json:"error"`  // why it could not start there; empty = it could, or is not to run there
	NodeJS string `json:"nodejs"` // version of Node.js that it would run with; empty = with none, or it is not known
}
