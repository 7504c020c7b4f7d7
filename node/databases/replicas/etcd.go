package replicas

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// CheckEtcd returns nil if a member's etcd is part of a majority.
func (c *Client) CheckEtcd(ctx context.Context, m api.ReplicaMember) error {
	return c.call(ctx, http.MethodGet, c.formatURL(m, spec.EtcdPort, "/health"), nil, nil)
}

// FormatPeerURL returns the address at which the other members reach a member's etcd.
func FormatPeerURL(m api.ReplicaMember) string { return "https://" + m.Addr(spec.EtcdPeerPort) }

type etcdMember struct {
	ID       string   `json:"ID,omitempty"`
	PeerURLs []string `json:"peerURLs,omitempty"`
}

// AdmitToEtcd gives this server a new seat beside the others, in place of any third. It fails unless all of them work.
func (c *Client) AdmitToEtcd(ctx context.Context, others []api.ReplicaMember) error {
	for _, m := range others {
		err := c.CheckEtcd(ctx, m)
		if err != nil {
			return fmt.Errorf("etcd on %s does not work either: %w", m.Node, err)
		}
	}
	var list struct {
		Members []etcdMember `json:"members"`
	}
	url := c.formatURL(others[0], spec.EtcdPort, "/v3/cluster/member/")
	err := c.call(ctx, http.MethodPost, url+"list", struct{}{}, &list)
	for _, seat := range list.Members {
		stays := slices.ContainsFunc(others, func(m api.ReplicaMember) bool { return slices.Contains(seat.PeerURLs, FormatPeerURL(m)) })
		if err == nil && !stays {
			err = c.call(ctx, http.MethodPost, url+"remove", etcdMember{ID: seat.ID}, nil)
		}
	}
	if err != nil {
		return err
	}
	return c.call(ctx, http.MethodPost, url+"add", etcdMember{PeerURLs: []string{FormatPeerURL(c.self)}}, nil)
}
