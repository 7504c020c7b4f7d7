package control

import (
	"context"
	"encoding/json"
	"io"

	"meshnode/node/portable/api"
)

// handleMoveData runs a step of "meshnode data move" on the server that the request names.
func (c *recoveryController) handleMoveData(ctx context.Context, r api.Request, body io.Reader, out io.Writer) error {
	in, err := api.ReadDataMove(body)
	if err != nil {
		return err
	}
	stop := api.SendHeartbeats(out)
	result, err := c.runDataStep(ctx, r.Param("node"), r.Param("step"), in)
	stop()
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}

func (c *recoveryController) runDataStep(ctx context.Context, node, step string, in api.DataMove) (out api.DataMoveResult, _ error) {
	files, members := c.files, c.cluster.Members()
	transfer, err := api.NewDataTransfer(in, &out, node, step)
	switch {
	case err != nil:
	case members[node].ID == "":
		err = api.Errorf(api.CodeNotFound, "see: meshnode members", "there is no server %q", node)
	case node != c.cluster.Node:
		err = c.cluster.Transfer(ctx, node, api.OpLocalMoveData, transfer)
	case step == api.DataMeasure:
		return files.Data.MeasureData(in.Bundle)
	case step == api.DataPrepare:
		err = files.FetchPacked(ctx, in.Bundle)
	case step == api.DataRecover:
		return c.copier.Recover(ctx, in)
	case step == api.DataClear:
		return files.Data.ClearData(in.Bundle)
	case step == api.DataFetch && in.From != node && members[in.From].ID != "":
		transfer = api.Transfer{Send: transfer.Send, Read: func(archive io.Reader) (err error) {
			out, err = files.Data.ReceiveData(in, archive)
			return err
		}}
		err = c.cluster.Transfer(ctx, in.From, api.OpLocalSendData, transfer)
	default:
		err = api.Errorf(api.CodeInvalid, "", "there is no step %q from %q", step, in.From)
	}
	return out, err
}

func (c *recoveryController) handleSendData(_ context.Context, _ api.Request, body io.Reader, out io.Writer) error {
	in, err := api.ReadDataMove(body)
	if err != nil {
		return err
	}
	return c.data.SendData(in.Bundle, out)
}
