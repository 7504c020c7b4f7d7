package api

// States of a floating address, an IP address that moves between the cluster's servers.
const (
	AddressOwned   = "owned"   // AddressOwned means that a server of the cluster holds the address.
	AddressForeign = "foreign" // AddressForeign means that another machine or program holds it.
	AddressVacant  = "vacant"  // AddressVacant means that it has no known holder.
)

// AddressStatus is one floating address of the cluster.
type AddressStatus struct {
	Address   string `json:"address"`   // the IP address
	State     string `json:"state"`     // owned, foreign or vacant
	Node      string `json:"node"`      // the owner; empty if there is none, or it does not respond
	Interface string `json:"interface"` // the owner's network interface
	MAC       string `json:"mac"`       // the owner's or the foreign machine's hardware address
}

// LocalAddress is one server's view of a floating address.
type LocalAddress struct {
	Address   string `json:"address"`
	Interface string `json:"interface"`
	MAC       string `json:"mac"`
	Owner     bool   `json:"owner"`
	Holder    string `json:"holder"`  // MAC of another machine that has the address
	Foreign   bool   `json:"foreign"` // the holder sends no heartbeats of this cluster
	Problem   string `json:"problem"` // why this server cannot hold the address
	Remedy    string `json:"remedy"`
	// Unrouted is true if the owner has no route to the address's neighbours through its interface.
	Unrouted bool `json:"unrouted,omitempty"`
	// Unserved lists some of the apps for which the owner cannot reach any worker.
	Unserved []string `json:"unserved,omitempty"`
}
