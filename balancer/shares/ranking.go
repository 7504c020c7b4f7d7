package shares

import "net/netip"

// holder is a client with at least one entry.
type holder struct {
	client         netip.Addr
	count          int
	oldest, newest *Entry
	rank           int // index in the ranking
	isExempt       bool
}

// weigh returns the number of entries that count against a client. h is nil if it has none.
func (h *holder) weigh() int {
	if h == nil || h.isExempt {
		return 0
	}
	return h.count
}

// ranking is a heap whose first holder has most entries, and among equals the oldest one. A flood makes a full table look for a victim
// at each connection, so a scan of all clients would be too slow.
type ranking []*holder

func (r *ranking) Len() int { return len(*r) }

func (r *ranking) Less(i, j int) bool {
	a, b := (*r)[i], (*r)[j]
	return a.weigh() > b.weigh() || (a.weigh() == b.weigh() && a.oldest.order < b.oldest.order)
}

func (r *ranking) Swap(i, j int) {
	all := *r
	all[i], all[j] = all[j], all[i]
	all[i].rank, all[j].rank = i, j
}

func (r *ranking) Push(x any) {
	h := x.(*holder)
	h.rank = len(*r)
	*r = append(*r, h)
}

func (r *ranking) Pop() any {
	all, last := *r, len(*r)-1
	h := all[last]
	all[last] = nil
	*r = all[:last]
	return h
}
