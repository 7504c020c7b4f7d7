package delivery

import (
	"slices"
	"testing"

	"meshnode/mesh"
	"meshnode/node/bundle"
)

// A new server fetches an app's current release and the one before it at the same time, and they share most chunks.
func TestChunksThatArriveMeanwhileAreNotFetched(t *testing.T) {
	d, name := opened(t), bundle.NameOf([]byte("serve()"))
	w := newWanted(d.depot, []bundle.Name{name})
	packed(t, d, map[string]string{"app.js": "serve()"})
	var counted []bundle.Name
	d.ask(t.Context(), mesh.Member{}, w, func(n bundle.Name) { counted = append(counted, n) }) // there is no network to ask
	if !slices.Equal(counted, []bundle.Name{name}) || len(w.left) > 0 {
		t.Errorf("%v count as here, and %v are left; want the chunk to be here", counted, w.left)
	}
}

// A caller asks for a chunk whose file exists when the disk cannot read that file.
func TestChunksToReplaceAreFetched(t *testing.T) {
	d := opened(t)
	names := []bundle.Name{packed(t, d, map[string]string{"app.js": "serve()"}), {1}}
	if got := newWanted(d.depot, names).skipArrived(names, nil); !slices.Equal(got, names) {
		t.Errorf("got %v, want %v", got, names)
	}
}
