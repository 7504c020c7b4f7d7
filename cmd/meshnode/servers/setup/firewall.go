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

// Access describes the inbound traffic that a firewall must allow.
type Access struct {
	// Peers need TCP and UDP access to PeerPort.
	Peers    []netip.Addr `json:"peers"`
	PeerPort uint16       `json:"peer_port"`
	// LastPort makes PeerPort the first of a range that needs only TCP.
	LastPort uint16 `json:"last_port"`
	// SitePorts must be open to all addresses.
	SitePorts []string `json:"site_ports"`
	// AnswersDNS opens port 53 to all addresses, for UDP and TCP.
	AnswersDNS bool `json:"answers_dns,omitempty"`
}

func (a Access) formatPorts(separator string) string {
	if a.LastPort == 0 {
		return fmt.Sprint(a.PeerPort)
	}
	return fmt.Sprint(a.PeerPort, separator, a.LastPort)
}

func (a Access) listProtocols() []string {
	if a.LastPort == 0 {
		return []string{"tcp", "udp"}
	}
	return []string{"tcp"}
}

// Rules holds the firewall commands that grant an Access. It is empty if the server has no firewall.
type Rules struct {
	Commands [][]string `json:"commands"`
	// Persistent is false for plain nftables and iptables rules, which a reboot undoes unless the operator saves them.
	Persistent bool `json:"are_lasting"`
}

func (m Machine) planRules(ctx context.Context, a Access) (Rules, error) {
	// If a tool is missing or disabled, its command fails or prints other output.
	if status, _ := m.System.Run(ctx, "ufw", "status", "verbose"); strings.HasPrefix(status, "Status: active") {
		return planUFW(a, status), nil
	}
	if _, err := m.System.Run(ctx, "firewall-cmd", "--state"); err == nil {
		return m.planFirewalld(ctx, a), nil
	}
	if chains, err := m.System.Run(ctx, "nft", "--json", "list", "chains"); err == nil {
		return planNftables(a, chains)
	}
	if rules, _ := m.System.Run(ctx, "iptables", "-S", "INPUT"); rules != "" && rules != "-P INPUT ACCEPT" {
		return planIptables(a), nil
	}
	return Rules{}, nil
}

func (m Machine) openFirewall(ctx context.Context, a Access) error {
	rules, err := m.planRules(ctx, a)
	if err != nil {
		return err
	}
	return m.System.RunAll(ctx, rules.Commands...)
}

func (r *Rules) add(format string, args ...any) {
	r.Commands = append(r.Commands, strings.Fields(fmt.Sprintf(format, args...)))
}

func byIPVersion(ip netip.Addr, v4, v6 string) string {
	if ip.Is4() {
		return v4
	}
	return v6
}

func planUFW(a Access, status string) Rules {
	r := Rules{Persistent: true}
	for _, peer := range a.Peers {
		if a.LastPort == 0 {
			r.add("ufw allow from %s to any port %d", peer, a.PeerPort)
		} else {
			r.add("ufw allow from %s to any port %s proto tcp", peer, a.formatPorts(":"))
		}
	}
	for _, port := range a.SitePorts {
		if !regexp.MustCompile(`(?m)allow \(incoming\)|^([\d,]*,)?` + regexp.QuoteMeta(port) + `\b.* ALLOW IN`).MatchString(status) {
			r.add("ufw allow %s/tcp", port)
		}
	}
	if a.AnswersDNS && !regexp.MustCompile(`(?m)allow \(incoming\)|^53(/udp)? .*ALLOW IN`).MatchString(status) {
		r.add("ufw allow 53")
	}
	return r
}

// planFirewalld adds each rule as both permanent and runtime, because a reload would drop the operator's runtime-only rules.
func (m Machine) planFirewalld(ctx context.Context, a Access) Rules {
	var rules, ports []string
	for _, peer := range a.Peers {
		for _, protocol := range a.listProtocols() {
			rules = append(rules, fmt.Sprintf("--add-rich-rule=rule family=%s source address=%s port port=%s protocol=%s accept",
				byIPVersion(peer, "ipv4", "ipv6"), peer, a.formatPorts("-"), protocol))
		}
	}
	zone, _ := m.System.Run(ctx, "firewall-cmd", "--list-all") // on failure, all ports count as closed
	open, services := strings.Fields(zone), map[string]string{"80": "http", "443": "https"}
	for _, port := range a.SitePorts {
		if !slices.Contains(open, port+"/tcp") && !slices.Contains(open, services[port]) {
			ports = append(ports, "--add-port="+port+"/tcp")
		}
	}
	if a.AnswersDNS && !slices.Contains(open, "53/udp") && !slices.Contains(open, "dns") {
		ports = append(ports, "--add-port=53/udp", "--add-port=53/tcp")
	}
	r := Rules{Persistent: true}
	for _, options := range [][]string{rules, ports} { // firewall-cmd accepts one kind of option per call
		if len(options) > 0 {
			r.Commands = append(r.Commands, append([]string{"firewall-cmd", "--permanent"}, options...),
				append([]string{"firewall-cmd"}, options...))
		}
	}
	return r
}

// planNftables opens every input chain, because a packet has to pass them all.
func planNftables(a Access, chains string) (r Rules, err error) {
	var list struct {
		Nftables []struct {
			Chain struct{ Family, Table, Name, Hook, Type string }
		}
	}
	err = json.Unmarshal([]byte(chains), &list)
	for _, item := range list.Nftables {
		for _, peer := range a.Peers {
			switch c, family := item.Chain, byIPVersion(peer, "ip", "ip6"); {
			case c.Hook != "input" ||
				c.Type != "filter" ||
				(c.Family != "inet" && c.Family != family):
			case c.Table == "filter" && c.Name == "INPUT" && c.Family == family: // the chain managed by iptables
				one := Access{Peers: []netip.Addr{peer}, PeerPort: a.PeerPort, LastPort: a.LastPort}
				r.Commands = append(r.Commands, planIptables(one).Commands...)
			default:
				r.add("nft insert rule %s %s %s %s saddr %s meta l4proto {%s} th dport %s accept", c.Family, c.Table, c.Name, family,
					peer, strings.Join(a.listProtocols(), ","), a.formatPorts("-"))
			}
		}
	}
	return r, err
}

func planIptables(a Access) (r Rules) {
	for _, peer := range a.Peers {
		for _, protocol := range a.listProtocols() {
			r.add("%s -I INPUT -s %s -p %s --dport %s -j ACCEPT", byIPVersion(peer, "iptables", "ip6tables"), peer, protocol,
				a.formatPorts(":"))
		}
	}
	return r
}
