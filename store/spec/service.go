package spec

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// Placeholder is the meshnode subcommand that idles in place of a worker when an app only proxies to an external program (Connect).
const Placeholder = "placeholder"

var checkURL = regexp.MustCompile(`^https?://([^\s/]*@)?([\w.-]+|\[[\w:.]+\])(:(\d+|\$PORT|\$\{PORT\}))?([/?]\S*)?$`)

var sentinelAddr = regexp.MustCompile(`^([\w.-]+(:\d{1,5})?|\[[\w:.]+\]:\d{1,5})$`)

// Service holds the options for databases and similar programs.
type Service struct {
	// Serves is a built-in check, a URL or a shell command that tells whether a worker accepts connections now.
	Serves string `json:"serves,omitempty"`
	// Connect is the "host:port" of a program that meshnode does not run.
	Connect string `json:"connect,omitempty"`
	// OnePrimary lets the instance of at most one server accept connections.
	OnePrimary bool `json:"one_primary,omitempty"`
}

const (
	sentinelCheck = "redis-sentinel"
	maxSentinels  = 15
)

func builtInChecks() []string {
	return []string{"postgres-primary", "mariadb-primary", "mysql-primary", "redis-primary", sentinelCheck}
}

// IsBuiltIn reports whether Serves names a built-in check.
func (s Service) IsBuiltIn() bool {
	words := strings.Fields(s.Serves)
	return len(words) > 0 && slices.Contains(builtInChecks(), words[0])
}

// HasOnePrimary reports whether the nodes pick one primary among the instances that pass the check. Redis Sentinels pick their own.
func (s Service) HasOnePrimary() bool {
	return s.OnePrimary || (s.IsBuiltIn() && strings.Fields(s.Serves)[0] != sentinelCheck)
}

// IsZero reports whether no option is set.
func (s Service) IsZero() bool { return s == Service{} }

// IsURLCheck reports whether Serves is a URL and not a command.
func (s Service) IsURLCheck() bool {
	scheme, _, found := strings.Cut(s.Serves, "://")
	return found && !strings.ContainsAny(scheme, " \t=")
}

// HasPlaceholder reports whether the app's worker only stands in for an external program, so its CPU and memory say nothing.
func (a App) HasPlaceholder() bool { return a.Service.Connect != "" }

// Occupies reports whether the external program at Connect already binds the address listen. localIPs are its server's other IPs.
func (s Service) Occupies(listen string, localIPs ...string) bool {
	host, port, err := net.SplitHostPort(s.Connect)
	listenHost, listenPort, listenErr := net.SplitHostPort(listen)
	if err != nil || listenErr != nil || port != listenPort {
		return false
	}
	if isAnyHost(listenHost) {
		return isLoopback(host) || slices.Contains(localIPs, host)
	}
	usesLocalhost := host == "localhost" || listenHost == "localhost"
	return host == listenHost ||
		(usesLocalhost && isLoopback(host) && isLoopback(listenHost))
}

// MayOccupy reports whether the program at Connect would conflict with the loopback address listen if it bound all interfaces.
func (s Service) MayOccupy(listen string, localIPs ...string) bool {
	host, port, _ := net.SplitHostPort(s.Connect)
	listenHost, listenPort, err := net.SplitHostPort(listen)
	return err == nil &&
		port == listenPort &&
		isLoopback(listenHost) &&
		!isLoopback(host) &&
		slices.Contains(localIPs, host)
}

func isAnyHost(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

func (a App) validateService() error {
	key := "serves"
	if a.Service.Connect != "" {
		key = "connect"
	}
	switch {
	case a.Service.IsZero():
		return nil
	case a.Service.OnePrimary && a.Service.Serves == "":
		return errors.New("one_primary: nothing tells which instance is the primary; add serves")
	case a.Service.HasOnePrimary() &&
		a.Service.Connect == "" &&
		a.Placement.Total != 1 &&
		(a.Placement.Total > 1 || a.Workers != 1):
		return errors.New("serves: each worker would be a primary of its own; run one, with total: 1")
	case a.Service.Connect == "" && a.Mode != ModePort && a.Mode != ModeSocket:
		return fmt.Errorf("%s: meshnode cannot reset the connections of a Node.js worker in mode %s; set mode: port", key, a.Mode)
	case len(a.Listen) == 0 && len(a.Web.Hosts)+len(a.Web.Paths) == 0:
		return fmt.Errorf("%s: the app has no address for its clients; add one, like port: 127.0.0.1:5432", key)
	}
	return errors.Join(a.Service.validateServes(), a.validateConnect())
}

// validateServes checks the syntax of Serves. passable requires valid UTF-8 without NUL bytes.
func (s Service) validateServes() error {
	if !passable(s.Serves) || (s.Serves != "" && strings.TrimSpace(s.Serves) == "") {
		return fmt.Errorf("serves: %q is neither a URL nor a command", clip(s.Serves))
	}
	if s.IsBuiltIn() {
		return validateBuiltIn(strings.Fields(s.Serves))
	}
	if !s.IsURLCheck() {
		return nil
	}
	if !checkURL.MatchString(s.Serves) {
		return errors.New("serves: this is not an HTTP URL; write one like http://127.0.0.1:8008/primary, or a command")
	}
	return nil
}

func validateBuiltIn(words []string) error {
	if words[0] != sentinelCheck {
		if len(words) > 1 {
			return fmt.Errorf("serves: %s takes no arguments; it reads the user and the password from the app's variables", words[0])
		}
		return nil
	}
	if len(words) < 3 || len(words) > 2+maxSentinels {
		return fmt.Errorf("serves: write the primary's name and up to %d Sentinels, like: %s mymaster 10.0.0.1 10.0.0.2 10.0.0.3:26379",
			maxSentinels, sentinelCheck)
	}
	for i, addr := range words[2:] {
		if _, ipErr := netip.ParseAddr(addr); (ipErr != nil && !sentinelAddr.MatchString(addr)) || slices.Contains(words[2:2+i], addr) {
			return fmt.Errorf("serves: %q is an invalid or repeated Sentinel; write each one once, as host or host:port, space-separated",
				clip(addr))
		}
	}
	return nil
}

func (a App) validateConnect() error {
	target, p := a.Service.Connect, a.Placement
	if target == "" {
		return nil
	}
	host, _, _ := net.SplitHostPort(target)
	ip, _ := netip.ParseAddr(host)
	occupied := slices.ContainsFunc(a.Listen, func(addr string) bool { return a.Service.Occupies(addr) })
	switch {
	case hasDatagrams(a.Listen) || hasDatagrams([]string{target}):
		return errors.New("connect: only TCP is supported; remove the address with /udp")
	case ValidateListen(target) != nil || isAnyHost(host):
		return errors.New("connect: write the program's address as host:port, like 127.0.0.1:5432")
	case a.Mode != ModePort || a.WaitReady || !slices.Equal(a.Command, []string{Self, Placeholder}):
		return errors.New("connect: the app runs no program; remove script, mode and wait_ready")
	case a.Health.Path != "" || a.Health.TCP:
		return errors.New("connect: a health check restarts a program, and meshnode does not run this one; use serves")
	case a.Web.IsHTTP() && !ip.IsLoopback():
		return fmt.Errorf("connect: the program of a site must be on a loopback address like 127.0.0.1, not on %s", host)
	case occupied && len(p.Nodes)+len(p.Tags) == 0 && p.Zone == "":
		return fmt.Errorf("connect: %s is also the address for clients; name the program's server with on.node (-on-node)", target)
	case occupied && a.Service.Serves != "" && len(p.Nodes) != 1:
		return fmt.Errorf("connect: %s is also the address for clients, so clients on a standby's server would reach the standby; "+
			"change one of the two ports", target)
	}
	return nil
}

// StandbyCause is the reason why a service's Serves check withholds connections from an instance, or is inconclusive.
type StandbyCause string

// Values of StandbyCause. They are part of the peer protocol.
const (
	StandbyOther       StandbyCause = "other"
	StandbyConflict    StandbyCause = "two_primaries"
	StandbyCutOff      StandbyCause = "cut_off" // may have been replaced behind a network partition
	StandbyNoAnswer    StandbyCause = "no_answer"
	StandbyNoCommand   StandbyCause = "no_command"   // the check's command was not found
	StandbyNoSentinels StandbyCause = "no_sentinels" // too few Redis Sentinels responded
	StandbyDown        StandbyCause = "down"         // the program accepts no connections
	StandbyBehind      StandbyCause = "behind"       // a replica that does not follow its primary
	StandbyNoLogin     StandbyCause = "no_login"     // the check cannot log in
)

// IsFailure reports whether an instance that stands by for this cause could not take over.
func (c StandbyCause) IsFailure() bool {
	return c == StandbyDown || c == StandbyBehind || c == StandbyNoAnswer
}
