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
	// MaxFields is the largest number of changes to the fields of a head, and MaxField the largest size of one (bytes).
	MaxFields = 100
	MaxField  = 8 << 10
	// MaxNetworks is the largest number of networks in Allow, and in Deny.
	MaxNetworks = 1024
	// MaxUsers is the largest number of users with a password.
	MaxUsers = 1024
	// MaxPages is the largest number of error pages.
	MaxPages = 64
)

// Anybody is the entry of Allow and Deny that stands for all addresses.
const Anybody = "all"

// Rules say which clients an app's requests may come from, and what the servers change in requests and responses.
type Rules struct {
	// Headers are changes to the fields of answers, and RequestHeaders to the fields of requests: "Name: value" sets a field, "Name:" takes it away, and "+Name: value" adds one.
	Headers        []string `json:"headers,omitempty"`
	RequestHeaders []string `json:"request_headers,omitempty"`
	// StripPath is true if the matched prefix is removed from the path.
	StripPath bool `json:"strip_path,omitempty"`
	// Allow and Deny are addresses and networks of clients, or Anybody. The smallest one that a client is in decides.
	Allow []string `json:"allow,omitempty"`
	Deny  []string `json:"deny,omitempty"`
	// Users are the password hashes by user name; empty for open access.
	Users map[string]string `json:"basic_auth,omitempty"`
	// ErrorPages are the absolute paths of error pages, by status or by class, like "5xx".
	ErrorPages map[string]string `json:"error_pages,omitempty"`
}

// IsZero reports whether nothing was asked for.
func (r Rules) IsZero() bool {
	return len(r.Headers)+len(r.RequestHeaders)+len(r.Allow)+len(r.Deny)+len(r.Users)+len(r.ErrorPages) == 0 && !r.StripPath
}

func (r Rules) clone() Rules {
	r.Headers, r.RequestHeaders = slices.Clone(r.Headers), slices.Clone(r.RequestHeaders)
	r.Allow, r.Deny = slices.Clone(r.Allow), slices.Clone(r.Deny)
	r.Users, r.ErrorPages = maps.Clone(r.Users), maps.Clone(r.ErrorPages)
	return r
}

// Field is a change to one field of a head.
type Field struct {
	// Name of the field, as it was written.
	Name string
	// Value that the field gets; empty takes the field away.
	Value string
	// More adds a field and keeps other fields of the same name, instead of replacing them.
	More bool
}

// fieldName is the name of a field (RFC 9110, 5.6.2).
var fieldName = regexp.MustCompile("^[!#$%&'*.^_`|~0-9A-Za-z-][!#$%&'*+.^_`|~0-9A-Za-z-]*$")

// ReadField reads a change: "Name: value" sets a field, "Name:" takes it away, and "+Name: value" adds one.
func ReadField(line string) (f Field, err error) {
	name, value, ok := strings.Cut(line, ":")
	f.Name, f.More = strings.CutPrefix(strings.TrimSpace(name), "+")
	f.Value = strings.Trim(value, " \t")
	switch {
	case !ok || !fieldName.MatchString(f.Name):
		return f, fmt.Errorf("%q is no header like X-Frame-Options: DENY", clip(line))
	case len(line) > MaxField:
		return f, fmt.Errorf("%s: %d bytes, at most %d are allowed", clip(f.Name), len(line), MaxField)
	case !passable(f.Value) || strings.ContainsFunc(f.Value, func(r rune) bool { return r < ' ' && r != '\t' || r == 0x7f }):
		return f, fmt.Errorf("%s: the value holds a line break or another control character", clip(f.Name))
	case f.More && f.Value == "":
		return f, fmt.Errorf("+%s: there is no value to add", clip(f.Name))
	}
	return f, nil
}

// String is the change as ReadField reads it.
func (f Field) String() string {
	line := f.Name + ":"
	if f.More {
		line = "+" + line
	}
	if f.Value != "" {
		line += " " + f.Value
	}
	return line
}

// framing are fields that say where a message ends, and what becomes of its connection.
func framing() []string {
	return []string{"connection", "content-length", "expect", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade"}
}

// variable is what other servers replace by a part of the request.
var variable = regexp.MustCompile(`^(\$\w+|\$?\{[\w.]+\})$`)

func validateFields(key string, lines []string, ofRequest bool) error {
	if len(lines) > MaxFields {
		return fmt.Errorf("%s: %d of them, at most %d are allowed", key, len(lines), MaxFields)
	}
	var problems []error
	for _, line := range lines {
		f, err := ReadField(line)
		lower := strings.ToLower(f.Name)
		switch {
		case err != nil:
		case slices.Contains(framing(), lower) || strings.HasPrefix(lower, "meshnode-"):
			err = fmt.Errorf("%s cannot be changed: the servers set it themselves", f.Name)
		case lower == "host" && ofRequest && (f.Value == "" || f.More || strings.ContainsAny(f.Value, " /")):
			err = errors.New("Host: can only be set, to a name like shop.example.com")
		case variable.MatchString(f.Value):
			err = fmt.Errorf("%s: %s would be sent as it stands, for a value is plain text; apps get X-Real-IP, X-Request-Id and X-Forwarded-For, -Proto, -Host and -Port without it", f.Name, clip(f.Value))
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		}
	}
	return errors.Join(problems...)
}

// Network reads an address or a network.
func Network(text string) (p netip.Prefix, err error) {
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
		if _, err := Network(text); err != nil && text != Anybody {
			problems = append(problems, fmt.Errorf("%s: %w", key, err))
		}
	}
	return errors.Join(problems...)
}

// hash is what begins a hash of a password, as htpasswd and crypt write it.
var hash = regexp.MustCompile(`^(\$(2[abxy]?|apr1|1|5|6)\$|\{SHA\})`)

// Hashed reports whether a password is a hash.
func Hashed(password string) bool { return hash.MatchString(password) }

func (r Rules) validate(key string) error {
	problems := []error{
		validateFields(key+"headers", r.Headers, false),
		validateFields(key+"request_headers", r.RequestHeaders, true),
		validateNetworks(key+"allow", r.Allow),
		validateNetworks(key+"deny", r.Deny),
	}
	if len(r.Users) > MaxUsers || len(r.ErrorPages) > MaxPages {
		return errors.Join(append(problems, fmt.Errorf("%sbasic_auth, %serror_pages: at most %d users and %d pages are allowed", key, key, MaxUsers, MaxPages))...)
	}
	for _, user := range slices.Sorted(maps.Keys(r.Users)) {
		switch password := r.Users[user]; {
		case user == "" || len(user) > maxHost || strings.Contains(user, ":") || !passable(user):
			problems = append(problems, fmt.Errorf("%sbasic_auth: %q cannot be the name of a user", key, clip(user)))
		case password == "" || len(password) > maxHost || !passable(password):
			problems = append(problems, fmt.Errorf("%sbasic_auth: the password of %s must have 1 to %d bytes", key, clip(user), maxHost))
		}
	}
	for _, status := range slices.Sorted(maps.Keys(r.ErrorPages)) {
		if !isErrorStatus(status) {
			problems = append(problems, fmt.Errorf("%serror_pages: %q is no status of an error like 404 or 5xx", key, clip(status)))
		}
		if p := r.ErrorPages[status]; !filepath.IsAbs(p) || !passable(p) {
			problems = append(problems, fmt.Errorf("%serror_pages: %q is not an absolute path", key, clip(p)))
		}
	}
	return errors.Join(problems...)
}

func isErrorStatus(word string) bool {
	n, err := strconv.Atoi(word)
	return word == "4xx" || word == "5xx" || err == nil && n >= 400 && n <= 599
}
