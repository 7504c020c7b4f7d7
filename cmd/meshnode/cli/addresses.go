package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
)

const takeoverTimeout = 3 * time.Second

func formatAddress(a api.AddressStatus) string {
	switch {
	case a.Node != "":
		return fmt.Sprintf("%s on %s (%s)", a.Address, a.Node, a.Interface)
	case a.State == api.AddressOwned:
		return fmt.Sprintf("%s on a server that does not respond (%s)", a.Address, a.MAC)
	case a.State == api.AddressForeign:
		return fmt.Sprintf("%s on a foreign machine (%s)", a.Address, a.MAC)
	}
	return a.Address + " has no owner"
}

// awaitAddressReport waits for servers to take over the floating IPs, then lists each owner and its warnings (formatted by remedied).
func awaitAddressReport(ctx context.Context, client *api.Client) (string, error) {
	isVacant := func(a api.AddressStatus) bool { return a.State == api.AddressVacant }
	var status api.Status
	for start := time.Now(); time.Since(start) < takeoverTimeout; {
		select {
		case <-time.After(300 * time.Millisecond):
		case <-ctx.Done():
			return "", ctx.Err()
		}
		var err error
		if status, err = api.Ask(ctx, client, api.OpStatus, api.None{}); err != nil {
			return "", err
		}
		if !slices.ContainsFunc(status.Addresses, isVacant) {
			break
		}
	}
	var b strings.Builder
	for _, a := range status.Addresses {
		b.WriteString(formatAddress(a) + "\n")
		b.WriteString(remedied(slices.DeleteFunc(slices.Clone(status.Warnings), func(w api.Warning) bool {
			return w.Subject != a.Address
		}), 0))
	}
	return b.String(), nil
}
