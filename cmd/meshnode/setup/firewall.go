package setup

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Opening is what a firewall has to let in.
type Opening struct {
	// Peers reach PeerPort, by TCP and UDP.
	Peers    []netip.Addr `json:"peers"`
	PeerPort uint16       `json:"peer_port"`
	// SitePorts are for everybody.
	SitePorts []string `json:"site_ports"`
}

// Rules are the commands for an Opening. There are none if the server has no firewall.
type Rules struct {
	Commands [][]string `json:"commands"`
	// AreLasting is false if the next boot would undo them. Only the operator knows where such rules are saved.
	AreLasting bool `json:"are_lasting"`
}

func (m Machine) planRules(ctx context.Context, o Opening) (Rules, error) {
	// A tool that is missing or switched off fails, or prints something else.
	if status, _ := m.runCommand(ctx, "ufw", "status", "verbose"); strings.HasPrefix(status, "Status: active") {
		return planUFW(o, status), nil
	}
	if _, err := m.runCommand(ctx, "firewall-cmd", "--state"); err == nil {
		return m.planFirewalld(ctx, o), nil
	}
	if chains, err := m.runCommand(ctx, "nft", "--json", "list", "chains"); err == nil {
		return planNftables(o, chains)
	}
	if rules, _ := m.runCommand(ctx, "iptables", "-S", "INPUT"); rules != "" && rules != "-P INPUT ACCEPT" {
		return planIptables(o), nil
	}
	return Rules{}, nil
}

func (m Machine) openFirewall(ctx context.Context, o Opening) error {
	rules, err := m.planRules(ctx, o)
	if err != nil {
		return err
	}
	return m.runCommands(ctx, rules.Commands...)
}

func (r *Rules) add(format string, args ...any) {
	r.Commands = append(r.Commands, strings.Fields(fmt.Sprintf(format, args...)))
}

func byFamily(ip netip.Addr, v4, v6 string) string {
	if ip.Is4() {
		return v4
	}
	return v6
}

func planUFW(o Opening, status string) Rules {
	r := Rules{AreLasting: true}
	for _, peer := range o.Peers {
		r.add("ufw allow from %s to any port %d", peer, o.PeerPort)
	}
	for _, port := range o.SitePorts {
		if !regexp.MustCompile(`(?m)allow \(incoming\)|^([\d,]*,)?` + regexp.QuoteMeta(port) + `\b.* ALLOW IN`).MatchString(status) {
			r.add("ufw allow %s/tcp", port)
		}
	}
	return r
}

// planFirewalld adds each rule twice, because a reload would drop the operator's rules that are not permanent.
func (m Machine) planFirewalld(ctx context.Context, o Opening) Rules {
	var rules, ports []string
	for _, peer := range o.Peers {
		for _, protocol := range []string{"tcp", "udp"} {
			rules = append(rules, fmt.Sprintf("--add-rich-rule=rule family=%s source address=%s port port=%d protocol=%s accept",
				byFamily(peer, "ipv4", "ipv6"), peer, o.PeerPort, protocol))
		}
	}
	zone, _ := m.runCommand(ctx, "firewall-cmd", "--list-all") // then all ports count as closed
	open, services := strings.Fields(zone), map[string]string{"80": "http", "443": "https"}
	for _, port := range o.SitePorts {
		if !slices.Contains(open, port+"/tcp") && !slices.Contains(open, services[port]) {
			ports = append(ports, "--add-port="+port+"/tcp")
		}
	}
	r := Rules{AreLasting: true}
	for _, options := range [][]string{rules, ports} { // one call takes only one kind
		if len(options) > 0 {
			r.Commands = append(r.Commands, append([]string{"firewall-cmd", "--permanent"}, options...),
				append([]string{"firewall-cmd"}, options...))
		}
	}
	return r
}

// planNftables opens every input chain, because a packet has to pass them all.
func planNftables(o Opening, chains string) (r Rules, err error) {
	var list struct {
		Nftables []struct {
			Chain struct{ Family, Table, Name, Hook, Type string }
		}
	}
	err = json.Unmarshal([]byte(chains), &list)
	for _, item := range list.Nftables {
		for _, peer := range o.Peers {
			switch c, family := item.Chain, byFamily(peer, "ip", "ip6"); {
			case c.Hook != "input" || c.Type != "filter" || c.Family != "inet" && c.Family != family:
			case c.Table == "filter" && c.Name == "INPUT" && c.Family == family: // iptables keeps its rules there
				r.Commands = append(r.Commands, planIptables(Opening{Peers: []netip.Addr{peer}, PeerPort: o.PeerPort}).Commands...)
			default:
				r.add("nft insert rule %s %s %s %s saddr %s meta l4proto {tcp,udp} th dport %d accept", c.Family, c.Table, c.Name, family,
					peer, o.PeerPort)
			}
		}
	}
	return r, err
}

func planIptables(o Opening) (r Rules) {
	for _, peer := range o.Peers {
		for _, protocol := range []string{"tcp", "udp"} {
			r.add("%s -I INPUT -s %s -p %s --dport %d -j ACCEPT", byFamily(peer, "iptables", "ip6tables"), peer, protocol, o.PeerPort)
		}
	}
	return r
}
