package web

import (
	"slices"

	"meshnode/balancer/confine"
)

// This file reuses exchanges and their buffers.

func (s *shard) newExchange() *exchange {
	n := len(s.freeList)
	if n == 0 {
		return &exchange{subject: &confine.Request{}}
	}
	x := s.freeList[n-1]
	s.freeList = s.freeList[:n-1]
	return x
}

const (
	maxFreeExchanges = 1024
	maxPooledBufSize = 8 << 10
	maxSpareBodies   = 16 // larger buffers, which only a request with such a body takes
)

func (s *shard) freeExchange(x *exchange) {
	x.page.end()
	raw, line := x.rawReq[:0], x.rec.line[:0]
	if cap(raw) > maxPooledBufSize {
		if len(s.spareBodies) < maxSpareBodies {
			s.spareBodies = append(s.spareBodies, raw)
		}
		raw = nil
	}
	if cap(line) > maxPooledBufSize {
		line = nil
	}
	if comp := x.resp.compressor; comp != nil {
		s.engine.compressors.put(comp)
	}
	subject, label, gen := x.subject, x.rec.label.text, x.gen+1
	*x = exchange{} // cheaper than copying a filled one
	x.rawReq, x.subject, x.rec.line, x.rec.label.text, x.gen = raw, subject, line, label, gen
	if len(s.freeList) < maxFreeExchanges {
		s.freeList = append(s.freeList, x)
	}
}

// appendBody adds the start of a body to a request's headers. A new buffer for each upload cost a fifth of its time.
func (s *shard) appendBody(headers, body []byte) []byte {
	if last := len(s.spareBodies) - 1; last >= 0 && len(headers)+len(body) > maxPooledBufSize {
		headers = append(s.spareBodies[last], headers...)
		s.spareBodies = slices.Delete(s.spareBodies, last, last+1)
	}
	return append(headers, body...)
}
