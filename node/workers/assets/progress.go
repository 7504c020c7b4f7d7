package assets

// progress says which configuration the tables follow. Folders and workers follow it on their own, and may be faster.
type progress struct {
	index    uint64
	latest   func() uint64 // returns the index of this server's configuration
	replaced chan struct{}
}

// setProgress wakes the requests that wait for the tables. With nil, none waits any more.
func (k *Keeper) setProgress(p *progress) {
	if old := k.progress.Swap(p); old != nil {
		close(old.replaced)
	}
}

// latestIndex returns the index that the tables must have reached before a request that begins now is left to the app.
func (p *progress) latestIndex() uint64 {
	if p == nil {
		return 0
	}
	return p.latest()
}

func (p *progress) isBefore(index uint64) bool { return p != nil && p.index < index }
