package random

import (
	"fmt"

	"meshnode/node/portable/api"
)

func (w *world) setFloatingIPs() error {
	if !w.lab.Spaces() {
		return nil
	}
	w.baseFDs += 3 // a packet socket for each, and one netlink socket
	return w.runCLI(w.nodes["h1"], "set", "address="+w.lab.SpareIP(0)+","+w.lab.SpareIP(1))
}

// checkFloatingIPs checks that each floating address is on the server that status names, and on no other.
func (w *world) checkFloatingIPs(s api.Status) error {
	if w.lab.Spaces() && len(s.Addresses) != 2 {
		return fmt.Errorf("the floating addresses are %+v, want two", s.Addresses)
	}
	for _, a := range s.Addresses {
		if a.Node == "" {
			return fmt.Errorf("%s has no owner: %+v", a.Address, a)
		}
		for name, n := range w.nodes {
			if has := n.HasIP(a.Address); has != (name == a.Node) {
				return fmt.Errorf("%s belongs to %s; the kernel of %s has it: %v", a.Address, a.Node, name, has)
			}
		}
	}
	return nil
}
