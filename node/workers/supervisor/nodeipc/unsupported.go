package nodeipc

import "fmt"

// Unsupported is the report of a process that wants to listen, on a Node.js that lacks a private name which the preload needs.
type Unsupported struct {
	Lacks        string `json:"lacks"`   // such as "Node.js 28.0.0 lacks _listen2"
	Address      string `json:"address"` // an IP address
	Port         int    `json:"port"`
	PortVariable int    `json:"portVariable"` // the process's PORT, or 0
	CanSend      bool   `json:"canSend"`      // it has process.send
}

// ListenVerdict is what the process does with that listen call.
type ListenVerdict int

const (
	// ListenAsAsked has it go on as without meshnode.
	ListenAsAsked ListenVerdict = iota
	// ListenShared has it share the port with other workers.
	ListenShared
	// ListenLater has it wait until it is stopped.
	ListenLater
)

// UnsupportedWatcher is a Handler that takes these reports. It must not block.
type UnsupportedWatcher interface {
	NoteUnsupported(u Unsupported) ListenVerdict
}

func (m member) NoteUnsupported(u Unsupported) ListenVerdict {
	watcher, ok := m.f.handler.(UnsupportedWatcher)
	if !ok {
		return ListenAsAsked
	}
	return watcher.NoteUnsupported(u)
}

// takeUnsupported lets a process listen by ending the channel that it has opened for its report.
func (c *Channel) takeUnsupported(u Unsupported) error {
	watcher, ok := c.handler.(UnsupportedWatcher)
	if !c.bare || !ok {
		return nil
	}
	verdict := watcher.NoteUnsupported(u)
	if verdict == ListenLater {
		return nil
	}
	if verdict == ListenShared {
		err := c.send(map[string]string{"cmd": cmdPreload, "act": "share"})
		if err != nil {
			return err
		}
	}
	return c.conn.CloseWrite()
}

// PortMove tells the preload of a worker in mode port which of the app's ports is to become the one in PORT.
type PortMove struct {
	Port      int    `json:"port"`
	OtherHost string `json:"otherHost,omitempty"` // where the app's other ports open; "" = where it asks
	CanSend   bool   `json:"canSend,omitempty"`
}

// Environ returns the variable that the preload reads.
func (m PortMove) Environ() []string {
	return []string{fmt.Sprintf(`MESHNODE_PORT_MOVE={"port":%d,"otherHost":%q,"canSend":%t}`, m.Port, m.OtherHost, m.CanSend)}
}
