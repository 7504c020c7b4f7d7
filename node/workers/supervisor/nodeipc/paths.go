package nodeipc

// ClosePaths makes the worker stop accepting on the Unix paths that it shares with the app's other workers. It cannot be undone.
func (f *Family) ClosePaths() error { return f.each((*Channel).closePaths) }

func (c *Channel) closePaths() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pulse.paths == 0 {
		return nil
	}
	c.pulse.closesPaths = true
	return c.write(plain{Cmd: cmdPreload, Act: "closePaths"}, -1)
}

// CountPathClients returns how many clients of those paths the worker has left after ClosePaths. A path that is still open counts as one.
func (f *Family) CountPathClients() (count int) {
	for _, c := range f.all() {
		count += c.countPathClients()
	}
	return count
}

func (c *Channel) countPathClients() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.pulse.closesPaths {
		return 0
	}
	return c.pulse.paths
}
