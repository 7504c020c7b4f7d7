package spec

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Settings of the cluster, which every server follows. A key that is not set has its default.
const (
	// SettingForward has no effect: servers always forward with TLS. Stored configurations and scripts still name it.
	SettingForward = "forward"
	// SettingIdle is after which time without a byte a connection that crosses a server is reset, such as "1h"; "0", the default, is never.
	SettingIdle = "idle_timeout"
	// SettingKeepAlive is how long clients' connections are kept without a request, such as "650s".
	SettingKeepAlive = "keepalive_timeout"
	// SettingHTTPPort is the port on which the apps with hosts are served.
	SettingHTTPPort = "http_port"
	// SettingHTTPSPort is the same over TLS.
	SettingHTTPSPort = "https_port"
	// SettingCA is the directory of the ACME CA that certificates come from; Let's Encrypt's by default.
	SettingCA = "acme_ca"
	// SettingEmail is the address that the CA writes to; empty, the default, for none.
	SettingEmail = "acme_email"
	// SettingEAB is the account that an operator has at the CA (RFC 8555, 7.3.4), as <key id>:<MAC key>; empty, the default, for none. The MAC key is kept as a secret, and Masked stands for it here.
	SettingEAB = "acme_eab"
	// SettingDNSHook is the program, with arguments, that adds and removes TXT records for the CA; empty, the default, for none.
	SettingDNSHook = "acme_dns"
	// SettingDeployRate is how many megabytes of deployed files a server gives to others in a second; "0" for no limit.
	SettingDeployRate = "deploy_rate"
	// SettingAddress lists the floating addresses; empty, the default, for none.
	SettingAddress = "address"
	// SettingTargetLoad is the share of their cores, in percent, above which the servers are too few.
	SettingTargetLoad = "target_load"
	// SettingNodeMirror is where builds of Node.js come from, or NoMirror.
	SettingNodeMirror = "node_mirror"
	// SettingIsolation says whether each project runs as a user of its own. Without it, servers with -isolate do that for
	// all projects, and others that are root for those whose Protection says so.
	SettingIsolation = "isolation"
)

// Values of SettingIsolation.
const (
	IsolationOn  = "on"
	IsolationOff = "off"
)

// NoMirror is the SettingNodeMirror with which all apps run on the servers' Node.js.
const NoMirror = "off"

// defaultCA is the directory of Let's Encrypt.
const defaultCA = "https://acme-v02.api.letsencrypt.org/directory"

var (
	settingCA    = regexp.MustCompile(`^https://[A-Za-z0-9.-]+(:[0-9]{1,5})?(/[!-~]*)?$`)
	settingHook  = regexp.MustCompile(`^/[^\pC"'$;|&<>]+$`)
	settingKeyID = regexp.MustCompile(`^[!-~]{1,256}$`)
	settingEmail = regexp.MustCompile(`^[^@\s]+@[^@\s]+\.[^@\s]+$`)
)

// Values of SettingForward.
const (
	ForwardTLS   = "tls"
	ForwardPlain = "plain"
)

// MaxSettings is the largest number of settings in a cluster.
const MaxSettings = 64

// MinIdle is the shortest SettingIdle but never.
const MinIdle = time.Second

// MaxKeepAlive is the longest SettingKeepAlive.
const MaxKeepAlive = 24 * time.Hour

// defaults of all settings.
func defaults() map[string]string {
	return map[string]string{SettingForward: ForwardTLS, SettingIdle: "0", SettingKeepAlive: "75s", SettingHTTPPort: "80",
		SettingHTTPSPort: "443", SettingCA: defaultCA, SettingEmail: "", SettingEAB: "", SettingDeployRate: "10",
		SettingTargetLoad: "60", SettingNodeMirror: "https://nodejs.org/dist"}
}

// NormalSetting checks a setting and returns the value as it is kept: "" for the default.
func NormalSetting(key, value string) (string, error) {
	switch key {
	case SettingForward:
		return normalizeChoice(key, value, ForwardTLS, ForwardPlain)
	case SettingOwnPorts:
		return normalizeChoice(key, value, OwnPortsOpen, OwnPortsClosed)
	case SettingIdle:
		return normalIdle(value)
	case SettingKeepAlive:
		if value == "" {
			return "", nil
		}
		d, err := time.ParseDuration(value)
		if n, bare := strconv.Atoi(value); bare == nil { // as others write it
			d, err = time.Duration(min(n, 1<<30))*time.Second, nil
		}
		if err != nil || d < MinIdle || d > MaxKeepAlive {
			return "", fmt.Errorf("%s: %q is not a valid time from %s to %s, like 650s", key, clip(value), MinIdle, "24h")
		}
		value = strconv.FormatFloat(d.Seconds(), 'f', -1, 64) + "s"
	case SettingHTTPPort, SettingHTTPSPort:
		if n, err := strconv.ParseUint(value, 10, 16); value != "" && (err != nil || n == 0) {
			return "", fmt.Errorf("%s: %q is not a valid port from 1 to 65535", key, value)
		}
	case SettingCA:
		if value != "" && (len(value) > 512 || !settingCA.MatchString(value)) {
			return "", fmt.Errorf("%s: %q is not a valid address like %s", key, clip(value), defaultCA)
		}
	case SettingEmail:
		if value != "" && (len(value) > 254 || !settingEmail.MatchString(value)) {
			return "", fmt.Errorf("%s: %q is not a valid address like ops@example.com", key, clip(value))
		}
	case SettingNodeMirror:
		return normalNodeMirror(value)
	case SettingIsolation:
		return normalizeChoice(key, value, IsolationOn, IsolationOff)
	case SettingNotifyFormat:
		return normalizeNotifyFormat(value)
	case SettingAddress:
		return normalizeFloatingAddresses(value)
	case SettingDNS:
		return normalizeDNSName(value)
	case SettingTargetLoad:
		return normalTargetLoad(value)
	case SettingDNSHook:
		return normalDNSHook(value)
	case SettingEAB:
		return normalEAB(value)
	case SettingDeployRate:
		return normalDeployRate(value)
	default:
		return normalDrain(key, value)
	}
	if value == defaults()[key] {
		return "", nil
	}
	return value, nil
}

func normalizeChoice(key, value, first, second string) (string, error) {
	switch value {
	case "", defaults()[key]:
		return "", nil
	case first, second:
		return value, nil
	}
	return "", fmt.Errorf("%s: %q is neither %s nor %s", key, clip(value), first, second)
}

func normalNodeMirror(value string) (string, error) {
	usual := defaults()[SettingNodeMirror]
	switch {
	case value == "" || value == usual:
		return "", nil
	case value != NoMirror && (len(value) > 512 || !settingCA.MatchString(strings.Replace(value, "http:", "https:", 1))):
		return "", fmt.Errorf("%s: %q is neither an address like %s nor %s", SettingNodeMirror, clip(value), usual, NoMirror)
	}
	return value, nil
}

func normalDeployRate(value string) (string, error) {
	n, err := strconv.ParseUint(value, 10, 20)
	switch {
	case value == "" || strconv.FormatUint(n, 10) == defaults()[SettingDeployRate]:
		return "", nil
	case err != nil:
		return "", fmt.Errorf("%s: %q is not a valid number of megabytes per second (0 means no limit)", SettingDeployRate, clip(value))
	}
	return strconv.FormatUint(n, 10), nil
}

// normalTargetLoad checks a percentage.
func normalTargetLoad(value string) (string, error) {
	percent, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(value, "%")))
	switch {
	case value == "" || strconv.Itoa(percent) == defaults()[SettingTargetLoad]:
		return "", nil
	case err != nil || percent < 10 || percent > 90:
		return "", fmt.Errorf("%s: %q is not a percentage from 10 to 90, like 60", SettingTargetLoad, clip(value))
	}
	return strconv.Itoa(percent), nil
}

// TargetLoad returns SettingTargetLoad as a share.
func (c *Cluster) TargetLoad() float64 {
	percent, err := strconv.Atoi(c.Setting(SettingTargetLoad))
	if err != nil || percent <= 0 { // it is of a newer release
		percent, _ = strconv.Atoi(defaults()[SettingTargetLoad])
	}
	return float64(percent) / 100
}

// normalDNSHook checks a command. No shell reads it, so quotes would become part of the arguments.
func normalDNSHook(value string) (string, error) {
	value = strings.Join(strings.Fields(value), " ")
	if value != "" && (len(value) > 1024 || !settingHook.MatchString(value)) {
		return "", fmt.Errorf("%s: %q is not an absolute path like /etc/meshnode/txt, with plain words as arguments",
			SettingDNSHook, clip(value))
	}
	return value, nil
}

// normalEAB checks an external account. The MAC key comes in Base64, which CAs write in several ways; no error shows it.
func normalEAB(value string) (string, error) {
	i := strings.LastIndexByte(value, ':')
	if value == "" {
		return "", nil
	}
	if i < 1 || !settingKeyID.MatchString(value[:i]) {
		return "", fmt.Errorf("%s: want <key id>:<MAC key>, as your account at the CA shows them", SettingEAB)
	}
	id, key := value[:i], value[i+1:]
	if key == Masked {
		return value, nil
	}
	key = strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(key)
	if raw, err := base64.RawURLEncoding.DecodeString(key); err != nil || len(raw) < 16 || len(key) > 512 {
		return "", fmt.Errorf("%s: the text after %s: is not a MAC key (Base64); copy it from your account at the CA", SettingEAB, clip(id))
	}
	return id + ":" + key, nil
}

// SettingKeys lists the keys of all settings, sorted.
func SettingKeys() []string {
	return []string{SettingCA, SettingDNSHook, SettingEAB, SettingEmail, SettingAddress, SettingDeployRate, SettingDNS, SettingForward,
		SettingHTTPPort, SettingHTTPSPort, SettingIdle, SettingIsolation, SettingKeepAlive, SettingNodeMirror, SettingNotifyFormat,
		SettingOwnPorts, SettingTargetLoad}
}

// Setting returns the value of a setting, its default where it is not set.
func (c *Cluster) Setting(key string) string {
	if v := c.Settings[key]; v != "" {
		return v
	}
	return defaults()[key]
}

// A server that is to run no workers has a setting of DrainPrefix and its name, with the value Drained. set does not show it.
// A temporary server has its identity as the value, because its name may be reused.
const (
	DrainPrefix = "drain/"
	Drained     = "drained"
)

// normalDrain checks a key that is none of SettingKeys.
func normalDrain(key, value string) (string, error) {
	if !strings.HasPrefix(key, DrainPrefix) || len(value) > 256 {
		known := append(SettingKeys(), SettingNotify, SettingBackupBucket)
		return "", fmt.Errorf("there is no setting %q; there are %s", key, strings.Join(known, ", "))
	}
	return value, nil
}

// IsDrained reports whether a server was emptied for maintenance.
func (c *Cluster) IsDrained(node string) bool { return c.Settings[DrainPrefix+node] != "" }

// KeepAlive returns SettingKeepAlive.
func (c *Cluster) KeepAlive() time.Duration {
	d, err := time.ParseDuration(c.Setting(SettingKeepAlive))
	if err != nil { // it is of a newer release
		d, _ = time.ParseDuration(defaults()[SettingKeepAlive])
	}
	return d
}

// IdleTimeout returns SettingIdle, 0 for never. What cannot be read is never: it is of a newer release.
func (c *Cluster) IdleTimeout() time.Duration {
	d, err := time.ParseDuration(c.Setting(SettingIdle))
	if err != nil {
		return 0
	}
	return max(d, 0)
}

func normalIdle(value string) (string, error) {
	if value == "" || value == "0" {
		return "", nil
	}
	d, err := time.ParseDuration(value)
	if err != nil || d < MinIdle {
		return "", fmt.Errorf("%s: %q is not a valid time of at least %s, like 10m (0 means never)", SettingIdle, value, MinIdle)
	}
	return d.String(), nil
}
