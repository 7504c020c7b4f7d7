package nodeipc

import "strconv"

// Unsupported is the report of a process that wants to listen, on a Node.js that lacks a private name which the preload needs.
type Unsupported struct {
	Lacks    string `json:"lacks"` // such as "Node.js 28.0.0 lacks _listen2"
	Host     string `json:"host"`
	Port     int    `json:"port"`
	IsServed bool   `json:"isServed"` // Node's cluster module asks for its connections; otherwise the process waits to be replaced
}

// UnsupportedWatcher is a Handler that takes these reports. It must not block.
type UnsupportedWatcher interface{ NoteUnsupported(u Unsupported) }

func (m member) NoteUnsupported(u Unsupported) {
	watcher, ok := m.f.handler.(UnsupportedWatcher)
	if ok {
		watcher.NoteUnsupported(u)
	}
}

// MovedPortVariable tells the preload of a worker in mode port which of the app's ports is to become the one in PORT.
func MovedPortVariable(port int) (name, value string) {
	return "MESHNODE_MOVED_PORT", strconv.Itoa(port)
}
