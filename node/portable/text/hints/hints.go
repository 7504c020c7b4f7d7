package hints

import (
	"fmt"
	"regexp"
	"strings"
)

// TrustHost is the remedy for Auth.js, which trusts no host in production.
const TrustHost = "Auth.js refuses logins until it trusts the host; add: -env AUTH_TRUST_HOST=true"

var (
	refusedRE   = regexp.MustCompile(`ECONNREFUSED (?:127\.0\.0\.1|::1):(\d+)`)
	lockedRE    = regexp.MustCompile(`LEVEL_LOCKED|IO error: .*lock.*LOCK: Resource temporarily unavailable`)
	poolRE      = regexp.MustCompile(`too many clients already|remaining connection slots are reserved|too many connections for role`)
	extensionRE = regexp.MustCompile(`permission denied to create extension \\?"([\w-]+)|extension \\?"([\w-]+)\\?" is not available`)
)

// Find returns the hint for a failing worker's output, or "".
func Find(output []string) string {
	text := strings.Join(output, "\n")
	refused := refusedRE.FindStringSubmatch(text)
	extension := extensionRE.FindStringSubmatch(text)
	switch {
	case extension != nil:
		return "to install this extension and add it, run: meshnode db create postgres -extension " + extension[1] + extension[2]
	case strings.Contains(text, "does not support SSL"):
		return "for a database of meshnode, this turns TLS on: meshnode db create postgres"
	case lockedRE.MatchString(text):
		return "only one process can open this database; add: -total 1"
	case poolRE.MatchString(text):
		return "each worker has its own pool; lower the pool's max, until all pools together fit PostgreSQL's max_connections, " +
			"with room for its other projects"
	case strings.Contains(text, "UntrustedHost"):
		return TrustHost
	case refused != nil:
		return suggestDatabase(refused[1]) + fmt.Sprintf("if that service runs on another SERVER, offer it on all: "+
			"meshnode start -n service-%[1]s -connect 127.0.0.1:%[1]s -port 127.0.0.1:%[1]s -on-node SERVER", refused[1])
	}
	return ""
}

func suggestDatabase(port string) string {
	switch port {
	case "5432":
		return "use the DATABASE_URL that meshnode db create postgres gives; "
	case "6379":
		return "use the REDIS_URL that meshnode db create redis gives; "
	}
	return ""
}
