package hourly

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"meshnode/node/copies"
	"meshnode/node/copies/packs"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
)

// listTimeout keeps a bucket that is down from holding up a command that only lists.
const listTimeout = 15 * time.Second

// locateFetched returns the folder with the packs that restores are reading.
func (c *Copier) locateFetched() string { return filepath.Join(c.Folder, "fetched") }

// RemoveLeftovers frees the space of the restores that a killed node has left.
func (c *Copier) RemoveLeftovers() error { return os.RemoveAll(c.locateFetched()) }

// List answers api.OpFileCopies.
func (c *Copier) List(ctx context.Context, _ api.Request, in api.FileCopiesQuery) (api.FileCopies, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	folder := packs.Folder
	if in.Project != "" {
		folder += foldername.Of(in.Project) + "/"
	}
	return describe(c.survey(ctx, in.Bucket, folder)), nil
}

// survey leaves the servers out for another cluster, whose servers had only the same names.
func (c *Copier) survey(ctx context.Context, access api.BucketAccess, folder string) copies.Listing {
	places := c.OpenPlaces(access)
	if access.Cluster != "" {
		return places.SurveyBucket(ctx, folder)
	}
	return places.Survey(ctx, folder)
}

// Recover gives this server the files of the best copy that can be read.
func (c *Copier) Recover(ctx context.Context, in api.DataMove) (api.DataMoveResult, error) {
	series := packs.Series{Project: foldername.Of(in.Bundle.Project), Node: in.From}
	listing := c.survey(ctx, in.Copy.Bucket, series.Folder())
	candidates := listCandidates(listing, series, in.Copy)
	mayBeStale := len(candidates) > 0 && in.Copy.At.IsZero() && c.Now().Sub(candidates[0].Time) > slowTime
	if mayBeStale && listing.Err() != nil {
		at := candidates[0].Time.Format(time.RFC3339)
		return api.DataMoveResult{}, api.Errorf(api.CodeUnavailable, "bring that back, or take this copy: add -at "+at,
			"the last copy that was found is of %s, and there may be a newer one: %v", at, listing.Err())
	}
	var first error
	for _, v := range candidates {
		out, err := c.recoverVersion(ctx, in, listing.Find(v.Place).Place, v)
		out.Copy, out.Place = v.Time, v.Place
		code := api.CodeOf(err)
		if err == nil || code == api.CodeConflict || code == api.CodeNotFound {
			return out, err
		}
		first = cmp.Or(first, err)
	}
	if first != nil {
		return api.DataMoveResult{}, first
	}
	message := fmt.Sprintf("no copy of the files of %s on %s was found", in.Bundle.Project, in.From)
	if listing.Err() != nil {
		message += ", but " + listing.Err().Error()
	}
	return api.DataMoveResult{}, api.Errorf(api.CodeNotFound, "take them from a snapshot: meshnode data restore "+
		api.ShellQuote(in.Bundle.Project)+" FILE", "%s", message)
}

func (c *Copier) recoverVersion(ctx context.Context, in api.DataMove, place copies.Place, v packs.Version,
) (none api.DataMoveResult, _ error) {
	err := os.MkdirAll(c.locateFetched(), 0o700)
	if err != nil {
		return none, err
	}
	spool, err := os.MkdirTemp(c.locateFetched(), "")
	if err != nil {
		return none, err
	}
	defer os.RemoveAll(spool)
	reader, err := packs.Open(ctx, place, v, spool)
	if err != nil {
		return none, err
	}
	defer reader.Close()
	out, err := c.Data.RecoverData(ctx, in, reader)
	out.Missing = reader.Missing
	return out, err
}
