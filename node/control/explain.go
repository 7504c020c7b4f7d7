package control

import (
	"context"

	"meshnode/node/portable/api"
)

func (c *overview) handleExplain(ctx context.Context, r api.Request, q api.ExplainQuery) (api.Explanation, error) {
	if q.Node == "" || q.Node == c.cluster.Node {
		return c.handleLocalExplain(ctx, r, q)
	}
	if err := checkAppExists(c.cluster.State(), q.App); err != nil {
		return api.Explanation{}, err
	}
	m, ok := c.cluster.Members()[q.Node]
	if !ok {
		return api.Explanation{}, api.Errorf(api.CodeNotFound, "see: meshnode members", "there is no node %q", q.Node)
	}
	ctx, cancel := context.WithTimeout(ctx, c.cluster.PeerTimeout())
	defer cancel()
	q.Node = ""
	return api.Ask(ctx, c.cluster.Client(m), api.OpLocalExplain, q, q.App)
}

func (c *overview) handleLocalExplain(_ context.Context, _ api.Request, q api.ExplainQuery) (api.Explanation, error) {
	if err := checkAppExists(c.cluster.State(), q.App); err != nil {
		return api.Explanation{}, err
	}
	return c.plane.Explain(q), nil
}
