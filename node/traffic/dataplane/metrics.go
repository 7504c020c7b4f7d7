package dataplane

import (
	"slices"
	"time"

	"meshnode/node/telemetry"
)

// metricLearnedDropped counts client addresses that were not recorded because the queue was full; the next worker reports them again.
var metricLearnedDropped = []string{"node", "learned_dropped"}

// Counts returns the data plane's metrics, read on demand. A target is a worker or peer, a claim reserves one for a connection, and a
// suspect is a target that fails unusually often.
func (p *Plane) Counts() []telemetry.Count {
	return slices.Concat(p.shortageCounts(), p.requests.httpCounts(), p.admissionCounts(), p.datagramCounts(), p.connectionCounts(),
		p.sharedTableCounts(), p.requests.cacheCounts())
}

func (p *Plane) connectionCounts() []telemetry.Count {
	return []telemetry.Count{
		telemetry.Total("connections_accepted_total", "Connections accepted from clients and peers.",
			func() float64 { return float64(p.Proxy.Stats().Accepted) }),
		telemetry.Gauge("connections_open", "Connections open now.", func() float64 { return float64(p.Proxy.Stats().Open) }),
		telemetry.Total("connections_handed_off_total", "Sockets that workers took.",
			func() float64 { return float64(p.Proxy.Stats().HandedOff) }),
		telemetry.Total("connections_forwarded_out_total", "Connections that peers took.",
			func() float64 { return float64(p.Proxy.Stats().ForwardedOut) }),
		telemetry.Total("connections_forwarded_in_total", "Connections that came from peers and were taken.",
			func() float64 { return float64(p.Proxy.Stats().ForwardedIn) }),
		telemetry.Total("connections_refused_total", "Connections that no worker could serve.",
			func() float64 { return float64(p.Proxy.Stats().Refused) }),
		telemetry.Total("connections_hedged_total", "Peers that did not answer soon, so that another target was asked as well.",
			func() float64 { return float64(p.Proxy.Stats().Hedged) }),
		telemetry.Total("connections_unhedged_total", "Slow peers for which no second target was asked, because the budget was spent.",
			func() float64 { return float64(p.Proxy.Stats().Unhedged) }),
		telemetry.Total("connections_rescued_total", "Connections that a worker did not accept, so that another was given them.",
			func() float64 { return float64(p.Proxy.Stats().Rescued) }),
		telemetry.Total("confinement_overflows_total",
			"Routes and incidents that found no room in the tables for finding harmful requests.",
			func() float64 { return float64(p.Balancer.CountOverflows()) }),
		telemetry.Gauge("workers_hung", "Workers that accept nothing, though connections wait for them.",
			func() float64 { return float64(len(p.Proxy.Hung())) }),
		telemetry.Total("connections_idle_total", "Relayed connections that were reset because no byte moved.",
			func() float64 { return float64(p.Proxy.Stats().TimedOut) }),
		telemetry.Total("connections_retried_total", "Targets that did not take a connection, so that another was asked.",
			func() float64 { return float64(p.Proxy.Stats().Retried) }),
		telemetry.Gauge("connections_waiting", "Connections that wait because all workers are full.",
			func() float64 { return float64(p.Balancer.Waits().Waiting) }),
		telemetry.Total("queue_refused_total", "Connections refused because the queue was full.",
			func() float64 { return float64(p.Balancer.Waits().Refused) }),
		telemetry.Total("queue_timeouts_total", "Connections refused because they waited too long.",
			func() float64 { return float64(p.Balancer.Waits().TimedOut) }),
		telemetry.Gauge("peers_ejected", "Peers that get no connections because they did not answer.",
			func() float64 { return float64(len(p.Balancer.Ejected(time.Now()))) }),
		telemetry.Total("ejections_total", "How often a peer was ejected.", func() float64 {
			done, _ := p.Balancer.Ejections()
			return float64(done)
		}),
		telemetry.Total("ejections_spared_total", "How often a peer was not ejected because half of them were already.", func() float64 {
			_, spared := p.Balancer.Ejections()
			return float64(spared)
		}),
		telemetry.Total("claims_taken_total", "Claims made on targets.", func() float64 { return float64(p.Balancer.Counts().Taken) }),
		telemetry.Total("claims_returned_total", "Claims given back.", func() float64 { return float64(p.Balancer.Counts().Returned) }),
	}
}

func (h *httpProxy) cacheCounts() []telemetry.Count {
	return []telemetry.Count{
		telemetry.Gauge("http_cache_bytes", "Memory that stored responses take.", func() float64 { return float64(h.store.Stats().Bytes) }),
		telemetry.Total("http_cache_hits_total", "Requests answered from memory.",
			func() float64 { return float64(h.engine.Stats().Stored) }),
		telemetry.Total("http_former_assets_unasked_total",
			"Requests for a former release's asset that went to a worker, as too many waited.",
			func() float64 { return float64(h.engine.Stats().Unasked) }),
		telemetry.Total("http_cache_loads_total", "Responses read into memory.",
			func() float64 { return float64(h.store.Stats().Loads) }),
		telemetry.Total("http_cache_refused_total", "Responses not read into memory, because their site has loaded too many lately.",
			func() float64 { return float64(h.store.Stats().Refused) }),
		telemetry.Total("purges_total", "Tags and paths purged through this server.",
			func() float64 { return float64(h.pages.purges.Stats().Purges) }),
		telemetry.Total("purge_overflows_total", "How often an app had too many purges to tell apart, so that more was purged.",
			func() float64 { return float64(h.pages.purges.Stats().Overflows) }),
		telemetry.Total("purge_failures_total", "How often purges could not be written for the workers.",
			func() float64 { return float64(h.pages.purges.Stats().Failures) }),
	}
}

// sharedTableCounts tell how often a table that all visitors share was full.
func (p *Plane) sharedTableCounts() []telemetry.Count {
	return []telemetry.Count{
		telemetry.Gauge("tls_handshakes", "TLS handshakes of clients in progress.",
			func() float64 { return float64(p.requests.handshakes.shares.Stats().Held) }),
		telemetry.Total("tls_handshakes_evicted_total", "Unfinished TLS handshakes ended to make room for another.",
			func() float64 { return float64(p.requests.handshakes.shares.Stats().Evicted) }),
		telemetry.Total("tls_handshakes_refused_total", "Clients disconnected at the limit on TLS handshakes.",
			func() float64 { return float64(p.requests.handshakes.shares.Stats().Refused) }),
		telemetry.Total("connections_evicted_total", "Connections reset to make room for a client that holds far fewer.",
			func() float64 { return float64(p.Proxy.Evictions().Connections) }),
		telemetry.Total("streams_drained_total", "WebSockets and event streams ended because their worker or this node stops.",
			func() float64 { return float64(p.Balancer.CountStreams().Drained) }),
		telemetry.Total("streams_moved_total", "WebSockets and event streams ended because their worker was overloaded.",
			func() float64 { return float64(p.Balancer.CountStreams().Moved) }),
		telemetry.Total("streams_held_total",
			"Times that messages of a WebSocket have waited in the node, because its worker was overloaded.",
			func() float64 { return float64(p.Balancer.CountStreams().Held) }),
		telemetry.Total("proxy_headers_evicted_total", "Connections with an incomplete PROXY protocol header reset to make room.",
			func() float64 { return float64(p.Proxy.Evictions().Headers) }),
		telemetry.Total("http2_streams_evicted_total", "HTTP/2 streams reset to make room for a client that holds far fewer.",
			func() float64 { return float64(p.requests.engine.Stats().EvictedStreams) }),
		telemetry.Total("http_password_checks_dropped_total", "Requests refused because too many passwords waited for their check.",
			func() float64 { return float64(p.requests.engine.Stats().DroppedChecks) }),
		telemetry.Total("http_uncompressed_total", "Responses sent uncompressed because no compressor was free for their client.",
			func() float64 { return float64(p.requests.engine.Stats().Uncompressed) }),
		telemetry.Total("datagram_sessions_evicted_total", "Sessions ended to make room for a client that holds far fewer.",
			func() float64 { return float64(p.Datagrams.Stats().Evicted) }),
	}
}

// admissionCounts uses GateStats(""), which sums the counts of all apps.
func (p *Plane) admissionCounts() []telemetry.Count {
	return []telemetry.Count{
		telemetry.Total("connections_over_limit_total", "Connections refused at their app's limit.",
			func() float64 { return float64(p.Proxy.GateStats("").OverLimit) }),
		telemetry.Total("connections_over_client_limit_total", "Connections refused at the limit per client.",
			func() float64 { return float64(p.Proxy.GateStats("").OverPerClient) }),
		telemetry.Total("connections_bad_header_total",
			"Connections refused because they did not begin with a valid PROXY protocol header.",
			func() float64 { return float64(p.Proxy.GateStats("").BadHeader) }),
		telemetry.Total("connections_untrusted_total", "Connections refused because their address may not send PROXY protocol headers.",
			func() float64 { return float64(p.Proxy.GateStats("").Untrusted) }),
		telemetry.Total("connections_uncounted_total", "Connections admitted uncounted because the client table was full.",
			func() float64 { return float64(p.Proxy.GateStats("").Uncounted) }),
		telemetry.Gauge("clients_counted", "Client addresses that are counted now.",
			func() float64 { return float64(p.Proxy.GateStats("").Clients) }),
	}
}

func (p *Plane) datagramCounts() []telemetry.Count {
	return []telemetry.Count{
		telemetry.Gauge("datagram_sessions", "Clients whose datagrams cross this node now.",
			func() float64 { return float64(p.Datagrams.Stats().Open) }),
		telemetry.Total("datagrams_in_total", "Datagrams read from clients.", func() float64 { return float64(p.Datagrams.Stats().In) }),
		telemetry.Total("datagrams_answered_total", "Datagrams sent back to clients.",
			func() float64 { return float64(p.Datagrams.Stats().Answered) }),
		telemetry.Total("datagrams_forwarded_out_total", "Datagrams given to peers.",
			func() float64 { return float64(p.Datagrams.Stats().Forwarded) }),
		telemetry.Total("datagrams_forwarded_in_total", "Datagrams that came from peers.",
			func() float64 { return float64(p.Datagrams.Stats().FromPeers) }),
		telemetry.Total("datagrams_no_target_total", "Datagrams dropped because no worker was ready anywhere.",
			func() float64 { return float64(p.Datagrams.Stats().NoTarget) }),
		telemetry.Total("datagrams_no_room_total", "Datagrams dropped because a socket or a stream took no more.",
			func() float64 { return float64(p.Datagrams.Stats().NoRoom) }),
		telemetry.Total("datagrams_no_session_total", "Datagrams dropped at the limit on sessions.",
			func() float64 { return float64(p.Datagrams.Stats().NoSession) }),
		telemetry.Total("datagram_sessions_failed_total", "Sessions that ended because their worker or peer was not there.",
			func() float64 { return float64(p.Datagrams.Stats().Failed) }),
	}
}

func (h *httpProxy) httpCounts() []telemetry.Count {
	return []telemetry.Count{
		telemetry.Gauge("http_connections", "Clients' connections on which requests are placed one by one.",
			func() float64 { return float64(h.engine.Stats().Open) }),
		telemetry.Total("http_requests_total", "Requests that came in, also from other servers.",
			func() float64 { return float64(h.engine.Stats().Requests) }),
		telemetry.Total("http_requests_failed_total", "Requests that no worker answered.",
			func() float64 { return float64(h.engine.Stats().Failed) }),
		telemetry.Total("http_requests_limited_total", "Requests refused because their client had sent too many for the site.",
			func() float64 { return float64(h.engine.Stats().Limited) }),
		telemetry.Total("http_clients_forgotten_total", "Clients dropped early from the full table of the rate limit.",
			func() float64 { return float64(h.engine.Stats().Evicted) }),
		telemetry.Total("http_failures_hidden_total",
			"5xx responses of suspects that no client saw, because another worker got the request.",
			func() float64 { return float64(h.engine.Stats().Hidden) }),
		telemetry.Total("http_requests_retried_total", "Requests that were given to another worker, or on another connection.",
			func() float64 { return float64(h.engine.Stats().Retried) }),
		telemetry.Total("http_dial_waits_total", "Requests that waited because 16 connections to the same server were being opened.",
			func() float64 { return float64(h.engine.Stats().DialWaits) }),
		telemetry.Gauge("http2_connections", "Clients' connections that speak HTTP/2.",
			func() float64 { return float64(h.engine.Stats().Sessions) }),
		telemetry.Gauge("http2_streams", "Requests, WebSockets and gRPC calls in progress on these connections.",
			func() float64 { return float64(h.engine.Stats().Streams) }),
		telemetry.Total("http2_floods_total", "HTTP/2 connections closed for too many unproductive frames.",
			func() float64 { return float64(h.engine.Stats().HTTP2.Floods.Load()) }),
		telemetry.Total("http2_errors_total", "HTTP/2 connections closed for a protocol error or a timeout.",
			func() float64 { return float64(h.engine.Stats().HTTP2.Errors.Load()) }),
		telemetry.Total("http2_streams_refused_total", "HTTP/2 streams refused at a limit or during a shutdown; clients may repeat them.",
			func() float64 { return float64(h.engine.Stats().HTTP2.Refused.Load()) }),
		telemetry.Total("http2_throttled_total", "Times that a memory limit slowed an HTTP/2 stream down.",
			func() float64 { return float64(h.engine.Stats().HTTP2.Throttled.Load()) }),
	}
}
