package mesh

import (
	"cmp"
	"hash/fnv"
	"math"
	"slices"
)

// DefaultSampleSize is how many peers of each group a node follows, unless Widen asks for more.
const DefaultSampleSize = 16

// maxReaderFactor times the sample size is how many readers a node may expect and still be asked for every record.
const maxReaderFactor = 3

// aperture holds the peers whose load a node follows. A peer is true if it has so many readers that it is followed at a slow pace.
type aperture map[string]bool

// apertureInput is what an aperture depends on, apart from the members.
type apertureInput struct {
	size   int // of a sample, before it is widened
	width  int
	groups *[][]string // may be nil
}

// chooseAperture takes a sample of all peers, and one of each group.
func chooseAperture(self string, peers []string, in apertureInput) aperture {
	chosen, width := make(aperture), max(in.size, in.width)
	for _, name := range samplePeers(self, peers, width) {
		chosen[name] = false
	}
	if in.groups == nil || len(chosen) == len(peers) {
		return chosen
	}
	slices.Sort(peers)
	isGone := func(name string) bool {
		_, isPeer := slices.BinarySearch(peers, name)
		return !isPeer
	}
	for _, group := range *in.groups {
		group = slices.DeleteFunc(slices.Clone(group), isGone)
		isCrowded := len(peers) > maxReaderFactor*max(len(group), in.size)
		for _, name := range samplePeers(self, group, width) {
			wasCrowded, isChosen := chosen[name]
			chosen[name] = isCrowded && (wasCrowded || !isChosen)
		}
	}
	return chosen
}

// samplePeers returns at most size peers, sorted by name. It chooses by rendezvous hashing (Thaler and Ravishankar, 1998): a peer that
// comes or goes changes one place at most, every peer is chosen by about as many nodes, and the samples of similar groups overlap.
func samplePeers(self string, peers []string, size int) []string {
	chosen := slices.Clone(peers)
	if size < len(peers) {
		slices.SortFunc(chosen, func(a, b string) int {
			return cmp.Or(cmp.Compare(rendezvous(self, b), rendezvous(self, a)), cmp.Compare(a, b))
		})
		chosen = chosen[:size]
	}
	slices.Sort(chosen)
	return chosen
}

// SetGroups names sets of peers of which this node follows a sample each, such as the servers that run an app. The caller must not change
// them afterwards.
func (m *Mesh) SetGroups(groups [][]string) {
	old := m.tracker.groups.Load()
	if old == nil && len(groups) == 0 || old != nil && slices.EqualFunc(*old, groups, slices.Equal) {
		return
	}
	m.tracker.groups.Store(&groups)
	m.tracker.inbox.leave(func(*notes) bool { return true }) // clients may be waiting for the new links
}

// SampleSize returns how many peers of a group this node follows at least. A cluster with no more peers than that is fully linked.
func (m *Mesh) SampleSize() int { return m.tracker.sampleSize }

// SampleOf returns the members of a group that this node would follow, sorted by name.
func (m *Mesh) SampleOf(group []string) []string {
	return samplePeers(m.facts.self.Name, group, m.SampleSize())
}

// Widen enlarges the samples of a node that accepts more than its workers can do, and would overload a fixed few peers. work is the number
// of short connections that it has open for each worker, forwarded ones included; up to 1 changes nothing.
func (m *Mesh) Widen(work float64) {
	m.tracker.width.Store(int32(min(math.Ceil(float64(m.SampleSize())*max(1, work)), math.MaxInt16)))
}

// rendezvous is the weight of peer for self: FNV-1a of both names, mixed further because FNV's high bits hardly depend on the last bytes.
func rendezvous(self, peer string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(self))
	_, _ = h.Write([]byte{0})
	_, _ = h.Write([]byte(peer))
	x := h.Sum64()
	x ^= x >> 33
	x *= 0xff51afd7ed558ccd
	x ^= x >> 33
	x *= 0xc4ceb9fe1a85ec53
	return x ^ x>>33
}
