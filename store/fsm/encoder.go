package fsm

import (
	"bytes"
	"encoding/json"
	"fmt"

	"meshnode/store/spec"
)

// StateEncoder encodes successive cluster states to the same bytes as EncodeState, but re-encodes only the apps that changed. The zero
// value is ready to use. It is not safe for concurrent use.
type StateEncoder struct {
	apps  []*encodedApp // sorted by name
	frame []byte        // reused output buffer: a binary header, then JSON
}

// encodedApp caches an app and its history as JSON object members. Any command that changes either one replaces the *spec.App, so the cache
// is valid while source is the same pointer.
type encodedApp struct {
	source       *spec.App
	app, history []byte
	version      byte // of the frame that they need
}

// Encode splices the cached apps into c's JSON. The result is valid until the next call. It fails with ErrTooLarge above MaxStateBytes.
func (e *StateEncoder) Encode(c *spec.Cluster) ([]byte, error) {
	if err := e.refreshCache(c); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	rest := *c
	rest.Apps, rest.History = spec.Apps{}, nil
	text, err := json.Marshal(rest)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	var histories [][]byte
	needed := chooseVersion(rest)
	apps := make([][]byte, 0, len(e.apps))
	for _, entry := range e.apps {
		needed = max(needed, entry.version)
		apps = append(apps, entry.app)
		if entry.history != nil {
			histories = append(histories, entry.history)
		}
	}
	before, after, _ := bytes.Cut(text, []byte(`,"apps":{}`))
	e.frame = append(e.frame[:0], make([]byte, headerBytes)...)
	e.frame = appendObject(append(e.frame, before...), "apps", apps)
	if len(histories) > 0 {
		e.frame = appendObject(e.frame, "history", histories)
	}
	e.frame = append(e.frame, after...)
	return fillHeader(kindState, needed, e.frame, MaxStateBytes)
}

// refreshCache walks the cache and c's apps in name order, dropping stale entries and encoding new or changed apps.
func (e *StateEncoder) refreshCache(c *spec.Cluster) (err error) {
	cached, all := e.apps, make([]*encodedApp, 0, c.Apps.Len())
	for app := range c.Apps.Pointers() {
		for len(cached) > 0 && cached[0].source != app && cached[0].source.Name <= app.Name {
			cached = cached[1:]
		}
		var entry *encodedApp
		if len(cached) > 0 && cached[0].source == app {
			entry, cached = cached[0], cached[1:]
		} else if entry, err = encodeApp(c, app); err != nil {
			return err
		}
		all = append(all, entry)
	}
	e.apps = all
	return nil
}

func encodeApp(c *spec.Cluster, app *spec.App) (entry *encodedApp, err error) {
	name := app.Name
	entry = &encodedApp{source: app, version: max(chooseVersion(app), chooseVersion(c.History[name]))}
	if entry.app, err = encodeJSONMember(name, app); err != nil {
		return nil, err
	}
	if history, ok := c.History[name]; ok {
		entry.history, err = encodeJSONMember(name, history)
	}
	return entry, err
}

func encodeJSONMember(name string, value any) ([]byte, error) {
	text, err := json.Marshal(map[string]any{name: value})
	if err != nil {
		return nil, err
	}
	return text[1 : len(text)-1], nil
}

func appendObject(b []byte, name string, members [][]byte) []byte {
	b = append(b, `,"`+name+`":{`...)
	for i, m := range members {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, m...)
	}
	return append(b, '}')
}
