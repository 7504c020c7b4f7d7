package supervisor

import "meshnode/node/supervisor/nodeipc"

// waitState is what a worker and its slot wait for. The keeper stores it beside the record's keys, because no event repeats it after
// an upgrade.
type waitState struct {
	Denied    []nodeipc.Query `json:"denied,omitempty"`    // ports that another program held when the worker asked for them
	Replacing uint64          `json:"replacing,omitempty"` // as in Status, when the worker was retired
}

func (n *notes) getWaits() waitState {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.waits
}
