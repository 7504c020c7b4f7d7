package importer

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Note reports a directive that has no exact equivalent in an app file.
type Note struct {
	File      string // File is the path of the configuration.
	Line      int    // Line is the directive's line number.
	Directive string // Directive is the name and arguments, possibly shortened.
	Why       string // Why says what is different, and what to do.
	Done      bool   // Done marks an informational note: the user need not act.
}

func (n Note) String() string {
	return fmt.Sprintf("%s:%d: %s: %s", n.File, n.Line, n.Directive, n.Why)
}

// notes collects the notes of an import, without duplicates.
type notes struct {
	all   []Note
	files []string // in order of their first note
	lost  []string // positions of restrictions that the app file does not enforce
}

func (n *notes) addTodo(d directive, why string, args ...any) { n.add(d, false, why, args) }

func (n *notes) addInfo(d directive, why string, args ...any) { n.add(d, true, why, args) }

// addUnenforced notes a restriction that the app file does not enforce. The file lists it too, since terminal output scrolls away.
func (n *notes) addUnenforced(d directive, why string, args ...any) {
	n.addTodo(d, why, args...)
	if label := fmt.Sprintf("%s:%d (%s)", toPrintable(filepath.Base(d.pos.file)), d.pos.line, excerptOf(d.name)); !slices.Contains(n.lost,
		label) {
		n.lost = append(n.lost, label)
	}
}

func (n *notes) addForReason(d directive, r reason) {
	switch {
	case !r.needsNote(d):
	case r.unenforced:
		n.addUnenforced(d, "%s", r.why)
	default:
		n.add(d, r.info, "%s", []any{r.why})
	}
}

func (n *notes) add(d directive, infoOnly bool, why string, args []any) {
	words := d.name
	if len(d.args) > 0 {
		words += " " + strings.Join(d.args, " ")
	}
	note := Note{File: d.pos.file, Line: d.pos.line, Directive: excerptOf(words), Why: fmt.Sprintf(why, args...), Done: infoOnly}
	if !slices.Contains(n.all, note) {
		n.all = append(n.all, note)
	}
	if !slices.Contains(n.files, note.File) {
		n.files = append(n.files, note.File)
	}
}

func (n *notes) sortedByPriority() []Note {
	slices.SortStableFunc(n.all, func(a, b Note) int {
		if a.Done != b.Done {
			return map[bool]int{false: -1, true: 1}[a.Done]
		}
		return cmp.Or(cmp.Compare(slices.Index(n.files, a.File), slices.Index(n.files, b.File)), cmp.Compare(a.Line, b.Line))
	})
	return n.all
}

// excerptOf shortens configuration text and makes it printable on one line.
func excerptOf(s string) string {
	const limit = 60
	short := []rune(strings.ToValidUTF8(s, "?"))
	if len(short) > limit {
		short = append(short[:limit], []rune("...")...)
	}
	for i, r := range short {
		if !unicode.IsPrint(r) {
			short[i] = ' '
		}
	}
	return strings.Join(strings.Fields(string(short)), " ")
}

// Note texts shared by the NGINX and Caddy importers.
const (
	whyHandleInApp  = "requests for %s now reach the app; handle them in the app"
	whyGRPC         = "this program needs an app with protocol: grpc; see gRPC in docs/sites.md"
	whyProtocol     = "this protocol is not supported; run a program that serves HTTP: see Other programs in docs/apps.md"
	whyRelativeRoot = "this folder depends on how the web server was started; use an absolute path, and import again"
	whyIf           = "this condition is not imported, so matching requests reach the app; check for them in the app"
	whyUnknown      = "unknown directive, not imported; check whether the app needs it"
	whyClosed       = "this access rule cannot be imported, so all clients are denied; replace deny: [all] in the app file"
	whyVariable     = "its value depends on the request; set it in the app"
	whyCert         = "to keep using your certificate, run: meshnode cert import %s %s"
	whyFixedHeader  = "this header cannot be changed"
	whyBalancing    = "each request goes to the least-loaded worker; use sticky: cookie to keep a client on one worker"
	whyPlainHTTP    = "meshnode connects to the app over plain HTTP; make the app listen without TLS"
	whyPort         = "sites are served on ports 80 and 443 of every server; point clients at these ports"
	whyExternalSite = "meshnode does not proxy to external sites; call that site from the app or from the client"

	whyRealIP         = "meshnode reads the client's address only from X-Forwarded-For or Forwarded; make your proxy set one of them"
	whyTLS12          = "TLS 1.2 is accepted too; to require TLS 1.3, terminate TLS in the app (tls: passthrough)"
	whyMaxConnections = "add your limit to the app file, like balance: { max_connections: 100 }"

	// Informational notes.
	infoAllAddresses  = "the site is served on every IP address of the servers; use the allow key to restrict clients"
	infoCiphers       = "ciphers, curves and ALPN protocols cannot be chosen"
	infoStreamed      = "request bodies are not buffered: they are streamed to the app, possibly in chunks"
	infoHTTP3         = "HTTP/3 is not supported; clients use HTTP/2"
	infoHeaderCleared = "meshnode also removes this header from requests, so a client's value never reaches the app"
	infoListing       = "directory listings are off; to get them, use meshnode serve -ftp"
)

// reason describes the note for an untranslated directive. An empty why means that no note is needed.
type reason struct {
	why        string
	info       bool   // the user need not act
	unenforced bool   // the directive restricts access, but the app file does not
	harmless   string // space-separated first arguments that need no note
}

func (r reason) needsNote(d directive) bool {
	return r.why != "" && !hasWord(strings.ToLower(r.harmless), strings.ToLower(d.arg(0)))
}

// reasons is keyed by directive name. Its methods take space-separated lists of names.
type reasons map[string]reason

func (r reasons) add(names, why string) {
	for _, name := range strings.Fields(names) {
		r[name] = reason{why: why, harmless: "off none"}
	}
}

func (r reasons) addInfo(names, why string) {
	for _, name := range strings.Fields(names) {
		r[name] = reason{why: why, info: true, harmless: "off none"}
	}
}

// addUnless registers a reason that applies unless the directive's first argument is in harmless.
func (r reasons) addUnless(names, harmless string, why reason) {
	why.harmless = harmless
	for _, name := range strings.Fields(names) {
		r[name] = why
	}
}

// parseSize parses a byte count with an optional unit, like 10m or 10MB. The result must be below 512 TiB.
func parseSize(word string) (int64, bool) {
	word = strings.ToLower(word)
	number := strings.TrimRight(word, "kmgtib")
	shift, ok := map[string]uint{"": 0, "b": 0, "k": 10, "kb": 10, "kib": 10, "m": 20, "mb": 20, "mib": 20, "g": 30, "gb": 30,
		"gib": 30}[word[len(number):]]
	n, err := strconv.ParseInt(number, 10, 64)
	return n << shift, ok &&
		err == nil &&
		n >= 0 &&
		n < 1<<49>>shift
}

func formatSize(n int64) string {
	for _, unit := range []struct {
		shift uint
		name  string
	}{{30, "G"}, {20, "M"}, {10, "K"}} {
		if n > 0 && n%(1<<unit.shift) == 0 {
			return strconv.FormatInt(n>>unit.shift, 10) + unit.name
		}
	}
	return strconv.FormatInt(n, 10)
}
