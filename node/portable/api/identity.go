package api

import (
	"errors"
)

// Identity tells a client which cluster it has reached.
type Identity struct {
	Cluster string            `json:"cluster"` // empty while the server has none
	Node    string            `json:"node"`
	Quorum  bool              `json:"quorum"`
	Servers map[string]string `json:"servers"` // the peer addresses of the permanent servers, up or down, by name
}

// AdaptRemedy applies Client.Remedies to a text.
func (c *Client) AdaptRemedy(text string) string {
	if c.Remedies == nil {
		return text
	}
	return c.Remedies.Replace(text)
}

// adaptRemedies applies Client.Remedies to an answer and its error.
func (c *Client) adaptRemedies(answer any, err error) {
	if c.Remedies == nil {
		return
	}
	refusal, isRefusal := errors.AsType[*Error](err)
	if isRefusal {
		refusal.Remedy = c.Remedies.Replace(refusal.Remedy)
	}
	switch a := answer.(type) {
	case Status:
		for i, w := range a.Warnings {
			a.Warnings[i].Remedy = c.Remedies.Replace(w.Remedy)
		}
	case Diagnosis:
		for i, check := range a.Checks {
			a.Checks[i].Remedy = c.Remedies.Replace(check.Remedy)
		}
	}
}
