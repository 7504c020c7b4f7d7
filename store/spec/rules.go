package spec

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Limits of Rules.
const (
	// MaxHeaderRules is the maximum number of header rules in a list, and MaxHeaderRuleBytes the maximum size of each.
	MaxHeaderRules     = 100
	MaxHeaderRuleBytes = 8 << 10
	// MaxNetworks is the largest number of networks in Allow, and in Deny.
	MaxNetworks = 1024
	// MaxUsers is the largest number of users with a password.
	MaxUsers = 1024
	// MaxPages is the largest number of error pages.
	MaxPages = 64
)

// AllClients is the Allow or Deny entry that matches every address.
const AllClients = "all"

// Rules are an app's access restrictions, and the changes that the proxy makes to its requests and responses.
type Rules struct {
	// Headers edit response headers, and RequestHeaders request headers: "Name: value" sets, "Name:" removes, "+Name: value" adds.
	Headers        []string `json:"headers,omitempty"`
	RequestHeaders []string `json:"request_headers,omitempty"`
	// StripPath is true if the matched prefix is removed from the path.
	StripPath bool `json:"strip_path,omitempty"`
	// Allow and Deny are client addresses and networks, or AllClients. The most specific match wins.
	Allow []string `json:"allow,omitempty"`
	Deny  []string `json:"deny,omitempty"`
	// Users are the password hashes by user name; empty for open access.
	Users map[string]string `json:"basic_auth,omitempty"`
	// ErrorPages are the absolute paths of error pages, by status or by class, like "5xx".
	ErrorPages map[string]string `json:"error_pages,omitempty"`
}

// IsZero reports whether no rule is set.
func (r Rules) IsZero() bool {
	return len(r.Headers)+len(r.RequestHeaders)+len(r.Allow)+len(r.Deny)+len(r.Users)+len(r.ErrorPages) == 0 && !r.StripPath
}

func (r Rules) clone() Rules {
	r.Headers, r.RequestHeaders = slices.Clone(r.Headers), slices.Clone(r.RequestHeaders)
	r.Allow, r.Deny = slices.Clone(r.Allow), slices.Clone(r.Deny)
	r.Users, r.ErrorPages = maps.Clone(r.Users), maps.Clone(r.ErrorPages)
	return r
}

// HeaderRule is a change to one HTTP header.
type HeaderRule struct {
	Name string
	// Value is empty to remove the header.
	Value string
	// Add keeps existing headers of the same name instead of replacing them.
	Add bool
}

var headerNamePattern = regexp.MustCompile("^[!#$%&'*.^_`|~0-9A-Za-z-][!#$%&'*+.^_`|~0-9A-Za-z-]*$")

// ParseHeaderRule parses a rule: "Name: value" sets a header, "Name:" removes it, and "+Name: value" adds one.
func ParseHeaderRule(line string) (h HeaderRule, err error) {
	name, value, ok := strings.Cut(line, ":")
	h.Name, h.Add = strings.CutPrefix(strings.TrimSpace(name), "+")
	h.Value = strings.Trim(value, " \t")
	switch {
	case !ok || !headerNamePattern.MatchString(h.Name):
		return h, fmt.Errorf("%q is not a valid header like X-Frame-Options: DENY", clip(line))
	case len(line) > MaxHeaderRuleBytes:
		return h, fmt.Errorf("%s: %d bytes, at most %d are allowed", clip(h.Name), len(line), MaxHeaderRuleBytes)
	case !passable(h.Value) ||
		strings.ContainsFunc(h.Value, func(r rune) bool { return (r < ' ' && r != '\t') || r == 0x7f }):
		return h, fmt.Errorf("%s: the value holds a line break or another control character", clip(h.Name))
	case h.Add && h.Value == "":
		return h, fmt.Errorf("+%s: there is no value to add", clip(h.Name))
	}
	return h, nil
}

// String formats the rule in the syntax of ParseHeaderRule.
func (h HeaderRule) String() string {
	line := h.Name + ":"
	if h.Add {
		line = "+" + line
	}
	if h.Value != "" {
		line += " " + h.Value
	}
	return line
}

func framingHeaders() []string {
	return []string{"connection", "content-length", "expect", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding",
		"upgrade"}
}

// proxyVariable matches placeholders such as $host, which other proxies expand but meshnode does not.
var proxyVariable = regexp.MustCompile(`^(\$\w+|\$?\{[\w.]+\})$`)

func validateHeaders(key string, lines []string, isRequest bool) error {
	if len(lines) > MaxHeaderRules {
		return fmt.Errorf("%s: %d of them, at most %d are allowed", key, len(lines), MaxHeaderRules)
	}
	var problems []error
	for _, line := range lines {
		h, err := ParseHeaderRule(line)
		lower := strings.ToLower(h.Name)
		switch {
		case err != nil:
		case slices.Contains(framingHeaders(), lower) || strings.HasPrefix(lower, "meshnode-"):
			err = fmt.Errorf("%s cannot be changed: the servers set it themselves", h.Name)
		case lower == "host" &&
			isRequest &&
			(h.Value == "" || h.Add || strings.ContainsAny(h.Value, " /")):
			err = errors.New("Host: can only be set, to a name like shop.example.com")
		case proxyVariable.MatchString(h.Value):
			err = fmt.Errorf("%s: %s would be sent literally, because a value is plain text; apps get X-Real-IP, "+
				"X-Request-Id and X-Forwarded-For, -Proto, -Host and -Port without it", h.Name, clip(h.Value))
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		}
	}
	return errors.Join(problems...)
}

// ParseNetwork parses an IP address or a CIDR prefix.
func ParseNetwork(text string) (p netip.Prefix, err error) {
	if p, err = netip.ParsePrefix(text); err != nil {
		a, aerr := netip.ParseAddr(text)
		if aerr != nil || a.Zone() != "" {
			return p, fmt.Errorf("%q is neither an address nor a network like 10.0.0.0/8", clip(text))
		}
		p = netip.PrefixFrom(a, a.BitLen())
	}
	return p.Masked(), nil
}

func validateNetworks(key string, all []string) error {
	if len(all) > MaxNetworks {
		return fmt.Errorf("%s: %d of them, at most %d are allowed", key, len(all), MaxNetworks)
	}
	var problems []error
	for _, text := range all {
		if _, err := ParseNetwork(text); err != nil && text != AllClients {
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		}
	}
	return errors.Join(problems...)
}

var htpasswdHashPrefix = regexp.MustCompile(`^(\$(2[abxy]?|apr1|1|5|6)\$|\{SHA\})`)

// IsHashed reports whether a password is a hash.
func IsHashed(password string) bool { return htpasswdHashPrefix.MatchString(password) }

// validate prefixes errors with key. Credentials reuse the length limit of host names. passable requires UTF-8 without NUL bytes.
func (r Rules) validate(key string) error {
	problems := []error{
		validateHeaders(key+"headers", r.Headers, false),
		validateHeaders(key+"request_headers", r.RequestHeaders, true),
		validateNetworks(key+"allow", r.Allow),
		validateNetworks(key+"deny", r.Deny),
	}
	if len(r.Users) > MaxUsers || len(r.ErrorPages) > MaxPages {
		return errors.Join(append(problems, fmt.Errorf("%sbasic_auth, %serror_pages: at most %d users and %d pages are allowed", key, key,
			MaxUsers, MaxPages))...)
	}
	for _, user := range slices.Sorted(maps.Keys(r.Users)) {
		switch password := r.Users[user]; {
		case user == "" ||
			len(user) > maxHost ||
			strings.Contains(user, ":") ||
			!passable(user):
			problems = append(problems, fmt.Errorf("%sbasic_auth: %q cannot be the name of a user", key, clip(user)))
		case password == "" || len(password) > maxHost || !passable(password):
			problems = append(problems, fmt.Errorf("%sbasic_auth: the password of %s must have 1 to %d bytes", key, clip(user), maxHost))
		}
	}
	for _, status := range slices.Sorted(maps.Keys(r.ErrorPages)) {
		if !isErrorStatus(status) {
			problems = append(problems, fmt.Errorf("%serror_pages: %q is not an error status like 404 or 5xx", key, clip(status)))
		}
		if p := r.ErrorPages[status]; !filepath.IsAbs(p) || !passable(p) {
			problems = append(problems, fmt.Errorf("%serror_pages: %q is not an absolute path", key, clip(p)))
		}
	}
	return errors.Join(problems...)
}

func isErrorStatus(status string) bool {
	n, err := strconv.Atoi(status)
	return status == "4xx" ||
		status == "5xx" ||
		(err == nil && n >= 400 && n <= 599)
}
