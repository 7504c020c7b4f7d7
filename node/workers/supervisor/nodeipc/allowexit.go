package nodeipc

// AllowExit makes a stopping Node.js worker unref its servers and the still open IPC channel, so that it exits once idle. If meshnode's
// preload script in the worker has not announced support for the "end" message (pulse.ends), the worker is disconnected instead.
func (c *Channel) AllowExit() error {
	c.mu.Lock()
	supported := c.pulse.ends
	c.mu.Unlock()
	if !supported {
		return c.Disconnect()
	}
	return c.send(plain{Cmd: cmdPreload, Act: "end"})
}

// AllowExit calls Channel.AllowExit for every process of the worker.
func (f *Family) AllowExit() error { return f.each((*Channel).AllowExit) }

// CutClients has all processes of the worker reset their clients' connections in a moment. Its server.close() would wait for them.
func (f *Family) CutClients() error {
	return f.each(func(c *Channel) error { return c.send(plain{Cmd: cmdPreload, Act: "cut"}) })
}
