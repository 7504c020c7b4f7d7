package trial

import (
	"context"
	"net/url"

	"meshnode/node/portable/api"
)

// FetchFunc asks one worker for an address. It returns the body only if that is HTML.
type FetchFunc func(address *url.URL) (status int, location string, page []byte, err error)

// TryServer requests a front page, and the scripts and styles that it names. It stays on the page's host, and within mount.
func TryServer(ctx context.Context, address *url.URL, mount string, fetch FetchFunc) (result api.TrialResult) {
	const maxRedirects = 5
	load := func(target *url.URL) (links []*url.URL) {
		for i := 0; i <= maxRedirects &&
			ctx.Err() == nil &&
			target.Host == address.Host &&
			isWithin(target.Path, mount); i++ {
			status, location, page, err := fetch(target)
			fault := api.TrialFault{Kind: api.FaultStatus, Path: target.Path, Status: status}
			switch {
			case err != nil && ctx.Err() != nil:
				fault.Kind = api.FaultSlow
			case err != nil:
				fault.Kind = api.FaultNoResponse
			case status < 300:
				return listLinks(page, target)
			case status < 400:
				if target, err = target.Parse(location); err != nil {
					return nil
				}
				continue
			case status == 401 || status == 403 || status == 404: // an API has no front page, and a private site shows none
				return nil
			}
			result.Faults = append(result.Faults, fault)
			break
		}
		return nil
	}
	for _, link := range load(address) {
		load(link)
	}
	return result
}
