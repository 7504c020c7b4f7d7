package delivery

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

func TestLostIndexKeepsTheOtherChunksOfARunningRelease(t *testing.T) {
	d := openDelivery(t)
	addStore(t, d)
	app, _ := unpackShop(t, d)
	name, _ := bundle.ParseName(app.Bundle.Name)
	root, index, err := d.chunks.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	locate := func(n bundle.Name) string {
		return filepath.Join(d.opts.Folder, chunksFolder, n.String()[:2], n.String()[2:])
	}
	content, yesterday := locate(index.Data[0].Name), time.Now().AddDate(0, 0, -1)
	err = errors.Join(os.Remove(locate(root.Index[0])), os.Chtimes(content, yesterday, yesterday))
	if err != nil {
		t.Fatal(err)
	}
	d.collector.collectGarbage(&spec.Cluster{ID: "c", Apps: spec.NewApps(map[string]spec.App{app.Name: app})})
	if !pathExists(content) {
		t.Error("the content of the running release is removed")
	}
	d.collector.collectGarbage(&spec.Cluster{ID: "c"})
	if pathExists(content) {
		t.Error("the content outlasts its app")
	}
}
