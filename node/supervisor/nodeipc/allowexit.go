package nodeipc

// AllowExit makes a stopping worker unref its servers and the channel, so that it exits once idle. The channel stays open until then. If
// the worker's preload script does not support the message, the worker is disconnected instead.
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
