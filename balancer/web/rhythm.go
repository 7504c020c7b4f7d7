package web

import "time"

const (
	// maxLullWait is how long an ending WebSocket waits for a lull.
	maxLullWait = time.Second
	// burstGap separates two messages of a client from two parts of one burst.
	burstGap = 10 * time.Millisecond
	// lullMargin is the longest wait for the worker's reply, and the least distance from a message that is due.
	lullMargin = 250 * time.Millisecond
	// lateTime is for how long a message that was due is still expected. A busy client would send it before it reads.
	lateTime = 2 * time.Second
)

// rhythm finds the lulls of a client that sends regularly. A message that it sends just as its connection ends would be lost in its own
// library, which has not noticed the end yet.
type rhythm struct {
	heardAt    time.Time
	pause      time.Duration // before its last burst
	isAnswered bool          // the worker has sent something since
}

func (r *rhythm) noteClient(now time.Time) {
	gap := now.Sub(r.heardAt)
	if gap >= burstGap {
		r.pause = gap
	}
	r.heardAt, r.isAnswered = now, false
}

func (r *rhythm) noteWorker() { r.isAnswered = true }

// isLull reports whether the worker has had time to reply, and the client's next message is not due.
func (r *rhythm) isLull(now time.Time) bool {
	silence := now.Sub(r.heardAt)
	if !r.isAnswered && silence < min(r.pause/8, lullMargin) {
		return false
	}
	margin := min(2*r.pause/3, lullMargin)
	return silence < r.pause-margin || silence > r.pause+lateTime
}
