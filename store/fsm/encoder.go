package fsm

import (
	"bytes"
	"encoding/json"
	"fmt"

	"meshnode/store/spec"
)

// StateEncoder encodes one state of a machine after the other, to the same bytes as EncodeState. It encodes only the
// apps that have changed. The zero value is ready for one goroutine.
type StateEncoder struct {
	apps  []*encodedApp // sorted by name
	frame []byte
}

// encodedApp is an app and its history as members of JSON objects. A command that changes either of them replaces
// the app in its table.
type encodedApp struct {
	of           *spec.App
	app, history []byte
	version      byte
}

// Encode returns the bytes of c, which are valid until the next call. It fails with ErrTooLarge.
func (e *StateEncoder) Encode(c *spec.Cluster) ([]byte, error) {
	if err := e.update(c); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	rest := *c
	rest.Apps, rest.History = spec.Apps{}, nil
	text, err := json.Marshal(rest)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	needs := versionOfState(&rest)
	var histories [][]byte
	apps := make([][]byte, 0, len(e.apps))
	for _, one := range e.apps {
		apps, needs = append(apps, one.app), max(needs, one.version)
		if one.history != nil {
			histories = append(histories, one.history)
		}
	}
	before, after, _ := bytes.Cut(text, []byte(`,"apps":{}`))
	e.frame = append(e.frame[:0], make([]byte, headerBytes)...)
	e.frame = appendObject(append(e.frame, before...), "apps", apps)
	if len(histories) > 0 {
		e.frame = appendObject(e.frame, "history", histories)
	}
	e.frame = append(e.frame, after...)
	return fillHeader(kindState, needs, e.frame, MaxStateBytes)
}

// update encodes the apps that have changed, and drops the ones that are gone.
func (e *StateEncoder) update(c *spec.Cluster) (err error) {
	known, all := e.apps, make([]*encodedApp, 0, c.Apps.Len())
	for app := range c.Apps.Shared() {
		for len(known) > 0 && known[0].of != app && known[0].of.Name <= app.Name {
			known = known[1:]
		}
		var one *encodedApp
		if len(known) > 0 && known[0].of == app {
			one, known = known[0], known[1:]
		} else if one, err = encodeApp(c, app); err != nil {
			return err
		}
		all = append(all, one)
	}
	e.apps = all
	return nil
}

func encodeApp(c *spec.Cluster, app *spec.App) (one *encodedApp, err error) {
	name := app.Name
	one = &encodedApp{of: app, version: versionOfApp(*app)}
	if one.app, err = member(name, app); err != nil {
		return nil, err
	}
	if history, ok := c.History[name]; ok {
		for _, past := range history {
			one.version = max(one.version, versionOfApp(past.App))
		}
		one.history, err = member(name, history)
	}
	return one, err
}

// member returns a name and its value as they stand in a JSON object.
func member(name string, value any) ([]byte, error) {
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
