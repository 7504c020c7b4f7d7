package nodeipc

import (
	"slices"
	"strings"
)

// listenerTable maps a key ("address:port:family") to the IPC channels of the processes listening on it; several only with reusePort.
type listenerTable map[string][]*Channel

func (t listenerTable) add(key string, ch *Channel) { t[key] = append(t[key], ch) }

// remove deletes ch from key and reports whether it was the last channel there.
func (t listenerTable) remove(key string, ch *Channel) bool {
	i := slices.Index(t[key], ch)
	if i < 0 {
		return false
	}
	if t[key] = slices.Delete(t[key], i, i+1); len(t[key]) > 0 {
		return false
	}
	delete(t, key)
	return true
}

func (t listenerTable) listKeys(ch *Channel) []string {
	var keys []string
	for k, channels := range t {
		if slices.Contains(channels, ch) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	return keys
}

// pickChannel chooses a channel for key, round robin, and returns the key that it listens on. It falls back to another key with the same
// port, because releases of an app may bind different addresses and each must serve the clients of all.
func (t listenerTable) pickChannel(key string) (*Channel, string) {
	if len(t[key]) == 0 {
		if key = t.findKeyWithSamePort(key); key == "" {
			return nil, ""
		}
	}
	ch := t[key][0]
	if len(t[key]) > 1 {
		t[key] = append(t[key][1:len(t[key]):len(t[key])], ch)
	}
	return ch, key
}

func (t listenerTable) findKeyWithSamePort(key string) string {
	port := parseKeyPort(key)
	for other := range t {
		if port != "" && parseKeyPort(other) == port {
			return other
		}
	}
	return ""
}

// parseKeyPort returns the port in a TCP listener's key, or "" if the key has no fixed TCP port.
func parseKeyPort(key string) string {
	parts := strings.Split(key, ":")
	if n := len(parts); n >= 3 && (parts[n-1] == "4" || parts[n-1] == "6") {
		return parts[n-2]
	}
	return ""
}

// FindListener returns the process that listens; of several, the one with the lowest ID. pid is 0 if the started process listens.
func (f *Family) FindListener() (pid int, listens bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, channels := range f.holder {
		for _, ch := range channels {
			if ch == f.root {
				return 0, true
			}
			if ch.peer > 0 && (pid == 0 || ch.peer < pid) {
				pid = ch.peer
			}
		}
	}
	return pid, pid > 0
}
