package delivery

import (
	"slices"
	"testing"

	"meshnode/mesh"
	"meshnode/node/portable/bundle"
)

// A new server fetches an app's current release and the one before it at the same time, and they share most chunks.
func TestChunksThatArriveMeanwhileAreNotFetched(t *testing.T) {
	d, name := openDelivery(t), bundle.NameOf([]byte("serve()"))
	w := newFetchQueue(d.chunks, []bundle.Name{name})
	packFiles(t, d, map[string]string{"app.js": "serve()"})
	var counted []bundle.Name
	d.fetchLoop(t.Context(), mesh.Member{}, w, func(n bundle.Name) { counted = append(counted, n) }) // must not use the network
	if !slices.Equal(counted, []bundle.Name{name}) || len(w.pending) > 0 {
		t.Errorf("%v count as here, and %v are left; want the chunk to be here", counted, w.pending)
	}
}

// A chunk whose file existed from the start is still fetched, because callers do this to replace unreadable files.
func TestChunksToReplaceAreFetched(t *testing.T) {
	d := openDelivery(t)
	names := []bundle.Name{packFiles(t, d, map[string]string{"app.js": "serve()"}), {1}}
	if got := newFetchQueue(d.chunks, names).skipArrived(names, nil); !slices.Equal(got, names) {
		t.Errorf("got %v, want %v", got, names)
	}
}
