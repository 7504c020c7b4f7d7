package nodeipc

import "strconv"

// Unsupported is the report of a process that wants to listen, on a Node.js that lacks a private name which the preload needs.
type Unsupported struct {
	Lacks    string `json:"lacks"`   // such as "Node.js 28.0.0 lacks _listen2"
	Address  string `json:"address"` // an IP address
	Port     int    `json:"port"`
	IsServed bool   `json:"isServed"` // Node's cluster module asks for its connections, so it does not wait
}

// UnsupportedWatcher is a Handler that takes these reports. It must not block.
type UnsupportedWatcher interface {
	// NoteUnsupported reports whether the process may bind the port itself. Otherwise it waits until it is stopped.
	NoteUnsupported(u Unsupported) (mayListen bool)
}

func (m member) NoteUnsupported(u Unsupported) bool {
	watcher, ok := m.f.handler.(UnsupportedWatcher)
	return !ok || watcher.NoteUnsupported(u)
}

// takeUnsupported lets a process listen by ending the channel that it has opened for its report.
func (c *Channel) takeUnsupported(u Unsupported) error {
	watcher, ok := c.handler.(UnsupportedWatcher)
	if !c.bare || ok && !watcher.NoteUnsupported(u) {
		return nil
	}
	return c.conn.CloseWrite()
}

// MovedPortEnviron tells the preload of a worker in mode port which of the app's ports is to become the one in PORT. With isPrivate, the
// app's other ports open only on the loopback address.
func MovedPortEnviron(port int, isPrivate bool) []string {
	variables := []string{"MESHNODE_MOVED_PORT=" + strconv.Itoa(port)}
	if isPrivate {
		variables = append(variables, "MESHNODE_OTHER_HOST=127.0.0.1")
	}
	return variables
}
