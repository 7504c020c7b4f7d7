package api

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"meshnode/store/spec"
)

// The steps of "meshnode data move". Each runs on one server, and may be repeated.
const (
	DataMeasure = "measure" // report how much data is there
	DataPrepare = "prepare" // download the release while the app still runs
	DataFetch   = "fetch"   // merge another server's data into this one's
	DataClear   = "clear"   // set aside the data that another server has fetched
	DataRecover = "recover" // for "meshnode data restore": add what an hourly copy of another server's data has, or of its own
)

// DataMove selects a project's undeclared data, and the shared paths of Bundle.
type DataMove struct {
	Bundle spec.Bundle `json:"bundle"`
	From   string      `json:"from,omitempty"`  // the server to fetch from
	Bytes  int64       `json:"bytes,omitempty"` // how much it has
	Since  int64       `json:"since,omitempty"` // as it has reported
	// Prevails is true if the version of From is used where two files differ.
	Prevails bool       `json:"prevails,omitempty"`
	Copy     CopyChoice `json:"copy,omitzero"`
}

// CopyChoice says what DataRecover takes of the copies of DataMove.From.
type CopyChoice struct {
	At     time.Time    `json:"at,omitzero"`    // zero for the last one
	Path   string       `json:"path,omitempty"` // a file or folder; empty for all
	Bucket BucketAccess `json:"bucket,omitzero"`
	// AllowsPartial also takes a copy that was made after the server had lost files.
	AllowsPartial bool `json:"allows_partial,omitempty"`
	// NeedsEmpty refuses the step if the server has data of the project.
	NeedsEmpty bool `json:"needs_empty,omitempty"`
}

// FileCopiesQuery selects hourly copies.
type FileCopiesQuery struct {
	Project string       `json:"project,omitempty"` // empty for all
	Bucket  BucketAccess `json:"bucket,omitzero"`
}

// FileCopies are the hourly copies of the files that apps have written.
type FileCopies struct {
	Series []FileSeries `json:"series"`
	Unread string       `json:"unread,omitempty"` // why a server or the bucket could not be read
}

// FileSeries is what one place has of one project's files on one server.
type FileSeries struct {
	Project string      `json:"project"` // the name of its folder
	Node    string      `json:"node"`
	Place   string      `json:"place"`
	Times   []time.Time `json:"times"` // oldest first
}

// DataMoveResult is the outcome of one step.
type DataMoveResult struct {
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
	Since int64 `json:"since,omitempty"` // when the server's copy of the data began, in Unix seconds
	// Conflicts are the first of the versions that are not used, and ConflictCount counts all.
	Conflicts     []DataConflict `json:"conflicts,omitempty"`
	ConflictCount int            `json:"conflict_count,omitempty"`
	Folder        string         `json:"folder,omitempty"` // has what was set aside
	// Copy is the time and Place the place of the copy that DataRecover has read. Paths are those that now have all of its files.
	Copy    time.Time `json:"copy,omitzero"`
	Place   string    `json:"place,omitempty"`
	Paths   []string  `json:"paths,omitempty"`
	Missing []string  `json:"missing,omitempty"` // what could not be read when that copy was made
}

// DataConflict is a version of a file that differs from the one in use.
type DataConflict struct {
	Path   string `json:"path"`
	Node   string `json:"node"`    // where this version was written
	KeptAt string `json:"kept_at"` // where it is now, on the server that the data has moved to
}

// NewDataTransfer returns a call that sends in, and decodes the response into out.
func NewDataTransfer(in DataMove, out *DataMoveResult, params ...string) (Transfer, error) {
	body, err := json.Marshal(in)
	return Transfer{Params: params, Send: bytes.NewReader(body),
		Read: func(r io.Reader) error { return json.NewDecoder(r).Decode(out) }}, err
}

// MoveData runs one step on a server.
func (c *Client) MoveData(ctx context.Context, node, step string, in DataMove) (out DataMoveResult, _ error) {
	transfer, err := NewDataTransfer(in, &out, node, step)
	if err == nil {
		err = c.Transfer(ctx, OpMoveData, transfer)
	}
	return out, err
}

// ReadDataMove decodes and checks the request of a step.
func ReadDataMove(r io.Reader) (in DataMove, _ error) {
	body, err := io.ReadAll(io.LimitReader(r, maxBody))
	err = errors.Join(err, json.Unmarshal(body, &in), spec.ValidateName(in.Bundle.Project))
	for _, path := range in.Bundle.SharedPaths {
		err = errors.Join(err, spec.ValidateShared(path))
	}
	if err != nil {
		return in, Errorf(CodeInvalid, "", "the request names no data: %v", err)
	}
	return in, nil
}

// SendHeartbeats writes empty lines to a transfer's response until stop is called, so that long work does not count as a stall.
func SendHeartbeats(out io.Writer) (stop func()) {
	stream, isStream := out.(*deadlineStream)
	done := make(chan struct{})
	var sender sync.WaitGroup
	sender.Go(func() {
		for isStream {
			select {
			case <-done:
				return
			case <-time.After(10 * time.Second):
				_, _ = stream.Write([]byte("\n")) // a lost client also ends the request's context
				_ = http.NewResponseController(stream.w).Flush()
			}
		}
	})
	return func() {
		close(done)
		sender.Wait()
	}
}
