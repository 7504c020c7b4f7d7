package copies

import (
	"context"
	"encoding/json"
	"io"
	"net/url"

	"github.com/klauspost/compress/gzip"

	"meshnode/node/cluster"
	"meshnode/node/host/pipe"
	"meshnode/node/portable/api"
)

// The actions of api.OpLocalCopy.
const (
	actionPut    = "put"
	actionGet    = "get"
	actionList   = "list"
	actionRemove = "remove"
	actionRoom   = "room"
)

// OpenServer returns the store of a server, which may be this one.
func (d Disk) OpenServer(view *cluster.View, name string) Store {
	if name == view.Node {
		return d
	}
	return peerStore{view, name}
}

// Route returns the route by which the other servers use this disk.
func (d Disk) Route() api.Route {
	return api.OpLocalCopy.Handle(func(ctx context.Context, r api.Request, in io.Reader, out io.Writer) error {
		name := r.Query("name")
		switch r.Param("action") {
		case actionPut:
			return d.Put(ctx, name, 0, func(_ context.Context, to io.Writer) error {
				_, err := io.Copy(to, in)
				return err
			})
		case actionGet:
			return d.Get(ctx, name, out)
		case actionList:
			return d.sendList(ctx, name, out)
		case actionRemove:
			return d.Remove(ctx, name)
		case actionRoom:
			return json.NewEncoder(out).Encode(d.CheckRoom(ctx))
		}
		return api.Errorf(api.CodeOutdated, "upgrade it first", "%s does not know this operation on copies", d.Node)
	})
}

func (d Disk) sendList(ctx context.Context, folder string, out io.Writer) error {
	objects, err := d.List(ctx, folder)
	if err != nil {
		return err
	}
	packed := gzip.NewWriter(out)
	err = json.NewEncoder(packed).Encode(objects)
	if err != nil {
		return err
	}
	return packed.Close()
}

// peerStore is another server's disk.
type peerStore struct {
	view *cluster.View
	node string
}

func (p peerStore) call(ctx context.Context, action, name string, send io.Reader, read func(io.Reader) error) error {
	return p.view.Transfer(ctx, p.node, api.OpLocalCopy,
		api.Transfer{Params: []string{action}, Query: "name=" + url.QueryEscape(name), Send: send, Read: read})
}

func readNothing(io.Reader) error { return nil }

func (p peerStore) Put(ctx context.Context, object string, _ uint64, write func(context.Context, io.Writer) error) error {
	return pipe.Run(ctx, write, func(ctx context.Context, from io.Reader) error {
		return p.call(ctx, actionPut, object, from, readNothing)
	})
}

func (p peerStore) Get(ctx context.Context, object string, to io.Writer) error {
	return p.call(ctx, actionGet, object, nil, func(body io.Reader) error {
		_, err := io.Copy(to, body)
		return err
	})
}

func (p peerStore) List(ctx context.Context, folder string) (objects []string, _ error) {
	err := p.call(ctx, actionList, folder, nil, func(body io.Reader) error {
		plain, err := gzip.NewReader(body)
		if err != nil {
			return err
		}
		return json.NewDecoder(plain).Decode(&objects)
	})
	return objects, err
}

func (p peerStore) Remove(ctx context.Context, object string) error {
	return p.call(ctx, actionRemove, object, nil, readNothing)
}

func (p peerStore) CheckRoom(ctx context.Context) (room Room) {
	// A server that does not answer is not made to give anything up.
	_ = p.call(ctx, actionRoom, "", nil, func(body io.Reader) error { return json.NewDecoder(body).Decode(&room) })
	return room
}
