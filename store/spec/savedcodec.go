package spec

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// entries is the stored form of Saved: a list of "name=value" under the key process.typed. Only this file knows the names. Add none:
// store/DESIGN.md says how an app gets a new field.
type entries []string

// plainApp is an App without its methods for JSON.
type plainApp App

// MarshalJSONTo implements json.MarshalerTo.
func (a App) MarshalJSONTo(enc *jsontext.Encoder) error {
	// Servers must agree on every byte, so a list that another version has written stays as it is until its meaning changes.
	list := a.Saved.encode()
	if a.Process.AsRead == nil || !slices.Equal(entries(a.Process.AsRead).decode().encode(), list) {
		a.Process.AsRead = list
	}
	return json.MarshalEncode(enc, (*plainApp)(&a))
}

// UnmarshalJSONFrom implements json.UnmarshalerFrom. It keeps the decoder's options, such as the refusal of unknown fields.
func (a *App) UnmarshalJSONFrom(dec *jsontext.Decoder) error {
	a.Process.AsRead = nil
	err := json.UnmarshalDecode(dec, (*plainApp)(a))
	if err != nil {
		return err
	}

	a.Saved = entries(a.Process.AsRead).decode()
	if slices.Equal(a.Process.AsRead, a.Saved.encode()) {
		a.Process.AsRead = nil
	}
	return nil
}

// WithEncodingOf drops the list that a client has sent, unless it has exactly the entries of the app's fields. Another version might read
// a list with repeated entries differently, and find a preview's mark missing. The stored app's bytes then stay if its fields are the same.
func (a App) WithEncodingOf(stored App) App {
	if !a.Saved.encode().hasSame(a.Process.AsRead) {
		a.Process.AsRead = stored.Process.AsRead
	}
	return a
}

// hasSame ignores the order.
func (list entries) hasSame(other entries) bool {
	return slices.Equal(slices.Sorted(slices.Values(list)), slices.Sorted(slices.Values(other)))
}

// hasSameSettings ignores the marks, and the order of lists.
func (s Saved) hasSameSettings(other Saved) bool {
	s.Marks = other.Marks
	return s.encode().hasSame(other.encode())
}

func (s Saved) validate() error { return validateList("process.typed", s.encode()) }

const pm2EntryPrefix = "pm2."

func (s Saved) encode() (list entries) {
	list.addMap("", s.Flags)
	list.addMap(pm2EntryPrefix, s.PM2Digests)
	list.addScaling(s.Scaling)

	list.add("stage", s.Stage)
	list.add("override", s.Overrides...)
	list.add("shared", s.SharedByFlag...)
	list.add("build", s.BuildByFlag)
	list.add("replaced-by", s.ReplacedBy)
	list.add("original", s.Original)
	list.add("shared-env", s.SharedEnv...)
	list.add("file", s.ListedIn)
	list.addIf(s.IsRemoved, "removed=true")
	list.addIf(s.Defaults != nil, "defaults="+strings.Join(s.Defaults, " "))
	list.addIf(s.HasSchedules, "schedules=on")
	list.add("preview", s.PreviewID)

	list.addIf(s.Protection.IsNew, "protect-new=true")
	list.addIf(s.Protection.HasOwnUser, "protect-user=true")
	list.addIf(s.Protection.IsClosed, "protect-port=true")
	list.add("protect-hosts", strings.Join(s.Protection.NewHosts, " "))

	list.addIf(s.Marks.IsDeploy, "deployed=true")
	list.addRelease("untried", s.Marks.Untried)
	list.addRelease("run", s.Marks.Run)
	return list
}

func (list *entries) addScaling(s Scaling) {
	list.add("chosen", string(s.Chosen))
	for _, clue := range s.Clues {
		name := "clue"
		if clue.IsSeen {
			name = "seen"
		}
		list.add(name, clue.Kind+":"+clue.Source)
	}
	list.add("former", s.Former)
	list.addIf(s.Observing, "observing=true")
}

func (list *entries) add(name string, values ...string) {
	for _, value := range values {
		if value != "" {
			*list = append(*list, name+"="+value)
		}
	}
}

func (list *entries) addIf(isSet bool, entry string) {
	if isSet {
		*list = append(*list, entry)
	}
}

func (list *entries) addMap(prefix string, values map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		list.add(prefix+name, values[name])
	}
}

func (list *entries) addRelease(name string, release uint64) {
	if release != 0 {
		list.add(name, strconv.FormatUint(release, 10))
	}
}

func (list entries) decode() (s Saved) {
	for _, entry := range list {
		name, value, _ := strings.Cut(entry, "=")
		isKnown := s.decodeSetting(name, value) || s.decodeDecision(name, value)
		if isKnown {
			continue
		}

		if setting, isPM2 := strings.CutPrefix(name, pm2EntryPrefix); isPM2 {
			s.PM2Digests = withEntry(s.PM2Digests, setting, value)
		} else {
			s.Flags = withEntry(s.Flags, name, value)
		}
	}
	return s
}

func withEntry(m map[string]string, key, value string) map[string]string {
	if m == nil {
		m = make(map[string]string)
	}
	m[key] = value
	return m
}

// decodeSetting reads an entry that a command has left, and reports whether it is one.
func (s *Saved) decodeSetting(name, value string) bool {
	switch name {
	case "stage":
		s.Stage = value
	case "override":
		s.Overrides = append(s.Overrides, value)
	case "shared":
		s.SharedByFlag = append(s.SharedByFlag, value)
	case "build":
		s.BuildByFlag = value
	case "replaced-by":
		s.ReplacedBy = value
	case "original":
		s.Original = value
	case "shared-env":
		s.SharedEnv = append(s.SharedEnv, value)
	case "file":
		s.ListedIn = value
	case "removed":
		s.IsRemoved = true
	case "defaults":
		s.Defaults = append([]string{}, strings.Fields(value)...)
	case "schedules":
		s.HasSchedules = value == "on"
	case "preview":
		s.PreviewID = value
	default:
		return false
	}
	return true
}

// decodeDecision reads an entry of Scaling, Protection or Marks, and reports whether it is one.
func (s *Saved) decodeDecision(name, value string) bool {
	switch name {
	case "chosen":
		s.Scaling.Chosen = Spread(value)
	case "clue", "seen":
		kind, source, _ := strings.Cut(value, ":")
		s.Scaling.Clues = append(s.Scaling.Clues, Clue{Kind: kind, Source: source, IsSeen: name == "seen"})
	case "former":
		s.Scaling.Former = value
	case "observing":
		s.Scaling.Observing = true
	case "protect-new":
		s.Protection.IsNew = value == "true"
	case "protect-user":
		s.Protection.HasOwnUser = value == "true"
	case "protect-port":
		s.Protection.IsClosed = value == "true"
	case "protect-hosts":
		s.Protection.NewHosts = strings.Fields(value)
	case "protect-root-reason", "protect-client": // 0.1.0 said here why it had not converted the app
	case "deployed":
		s.Marks.IsDeploy = value == "true"
	case "untried":
		s.Marks.Untried, _ = strconv.ParseUint(value, 10, 64) // anything else marks no release
	case "run":
		s.Marks.Run, _ = strconv.ParseUint(value, 10, 64)
	default:
		return false
	}
	return true
}
