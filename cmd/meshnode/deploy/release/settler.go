package release

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// settler decides whether offers replace the stored settings.
type settler struct {
	Caller
	project   string
	current   map[string]spec.App
	siblings  []spec.App
	databases []string // the variables that the project's databases supply

	replacesAll, keepsAll bool
	isDeploy, isDryRun    bool
	records               bool // the servers can store spec.App.Brought

	// answers has what this command has decided, by digest: true to replace. So a value is asked about once, and all apps agree.
	answers map[string]bool
}

// comparison is an offer beside the app whose stored value it would replace.
type comparison struct {
	offer
	digest string
	holder spec.App // zero if nothing is stored

	isSame      bool
	wasDeployed bool // a deploy last stored this value
	isTraced    bool // the node could tell that
}

// settle gives the apps either the offered or the stored value, or fails.
func (s settler) settle(ctx context.Context, apps []spec.App, offers []offer) error {
	all, err := s.compare(ctx, offers)
	if err != nil {
		return err
	}
	for i, app := range apps {
		if app.Brought == nil {
			apps[i].Brought = maps.Clone(s.current[app.Name].Brought)
		}
	}

	var undecided []offer
	for _, c := range all {
		replaces, isDecided := s.decide(c)
		if !isDecided {
			undecided = append(undecided, c.offer)
			continue
		}
		i := slices.Index(spec.NamesOf(apps), c.app)
		apps[i] = s.apply(apps[i], c, replaces)
	}
	return s.refuse(undecided)
}

func (s settler) compare(ctx context.Context, offers []offer) ([]comparison, error) {
	all := make([]comparison, len(offers))
	digests := make(map[[2]string]string)
	queries := make(map[string]map[string]string) // the values, by holder
	for i, o := range offers {
		key := [2]string{o.name, o.value}
		if digests[key] == "" {
			digests[key] = s.digest(o)
		}
		all[i] = comparison{offer: o, digest: digests[key], holder: s.findHolder(o, offers)}

		if holder := all[i].holder.Name; holder != "" {
			queries[holder] = withEntry(queries[holder], o.name, o.value)
		}
	}

	for holder, values := range queries {
		answer, err := api.Ask(ctx, s.Client, api.OpMatchSecrets, api.KeptRequest{Values: values}, holder)
		if err != nil {
			return nil, err
		}
		for i, c := range all {
			if c.holder.Name == holder && values[c.name] == c.value {
				plain, isPlain := c.holder.Env[c.name]
				all[i].isSame = slices.Contains(answer.Names, c.name) || (isPlain && plain == c.value)
				all[i].wasDeployed, all[i].isTraced = answer.Deployed[c.name]
			}
		}
	}
	return all, nil
}

func withEntry[V any](m map[string]V, key string, value V) map[string]V {
	m = maps.Collect(maps.All(m))
	m[key] = value
	return m
}

// digest is slow, because it is stored beside the encrypted value, which may be a weak password.
func (s settler) digest(o offer) string {
	const iterations, length = 20_000, 16
	key, _ := pbkdf2.Key(sha256.New, o.value, []byte("meshnode\x00"+s.project+"\x00"+o.name), iterations, length) // the length is valid
	return hex.EncodeToString(key)
}

// findHolder returns the app itself if it has the setting. A secret that is new to it belongs to the project, unless this command gives
// the other app another value.
func (s settler) findHolder(o offer, offers []offer) spec.App {
	if old := s.current[o.app]; old.HasVariable(o.name) {
		return old
	}
	for _, sibling := range s.siblings {
		differs := func(other offer) bool {
			return other.app == sibling.Name && other.name == o.name && other.value != o.value
		}
		_, isSecret := sibling.Process.SecretEnv[o.name]
		if o.isSecret &&
			isSecret &&
			!sibling.HasLeftItsFile() &&
			!slices.ContainsFunc(offers, differs) {
			return sibling
		}
	}
	return spec.App{}
}

// decide reports whether the offer is stored.
func (s settler) decide(c comparison) (replaces, isDecided bool) {
	isStored := c.holder.Name != "" || slices.Contains(s.databases, c.name)
	isUnasked := c.isUnlisted && len(s.siblings) > 0
	switch {
	case c.isSame:
		return false, true
	case c.isNamed, !isStored && !isUnasked:
		return true, true
	}

	replaces, isDecided = s.answers[c.digest]
	if isDecided {
		return replaces, true
	}
	replaces, isDecided = s.resolveConflict(c)
	if isDecided {
		s.answers[c.digest] = replaces
		s.report(c.offer, replaces)
	}
	return replaces, isDecided
}

func (s settler) resolveConflict(c comparison) (replaces, isDecided bool) {
	declined := project.FindDeclined(s.cacheFolder())
	switch {
	case s.replacesAll:
		return true, true
	case s.keepsAll:
	case s.isCI():
		return c.isNewToCI()
	case declined.Has(c.digest):
		return false, true
	case s.isDryRun:
		s.Logf("a deploy would ask about %s", describeOffer(c.offer))
		return false, true
	case s.Confirm == nil:
		return false, false
	case s.Confirm(fmt.Sprintf("%s differs from the stored one. Replace the stored one?", describeOffer(c.offer))):
		return true, true
	}

	if !s.isDryRun {
		declined.Add(c.digest)
	}
	return false, true
}

// isNewToCI reports whether CI brings another value than last time. Without a record, that is the value which a deploy last stored.
func (c comparison) isNewToCI() (isNew, isKnown bool) {
	if last, isRecorded := c.holder.Brought[c.name]; isRecorded {
		return last.Digest != c.digest, true
	}
	if c.isTraced {
		return !c.wasDeployed, true
	}
	return true, !slices.Contains(c.holder.Overrides, spec.VariableOverride+c.name)
}

func (s settler) report(o offer, replaces bool) {
	if replaces {
		s.Logf("%s replaces the stored one", describeOffer(o))
		return
	}
	s.Logf("%s is not used, and the stored one stays; to replace that, add %s", describeOffer(o), s.nameFlags([]offer{o}))
}

func describeOffer(o offer) string {
	return "this machine's " + strings.TrimPrefix(o.name, spec.SecretFilePrefix)
}

// apply returns the app with the offered or the stored value, and with the record that CI's next deploy needs.
func (s settler) apply(app spec.App, c comparison, replaces bool) spec.App {
	key := spec.VariableOverride + c.name
	plain, isPlain := c.holder.Env[c.name]
	switch {
	case c.isSame && c.isSecret != isPlain:
		app = app.WithSetting(key, c.holder)
	case replaces, c.isSame:
		app = app.WithVariable(c.name, c.value, c.isSecret)
	case isPlain:
		app = app.WithVariable(c.name, plain, c.isSecret)
	default:
		app = app.WithSetting(key, c.holder)
	}
	if replaces && !c.isNamed {
		app = app.WithOverride(key, false)
	}

	record, isRecorded := c.holder.Brought[c.name]
	if s.isCI() ||
		((replaces || c.isNamed) && !record.ByCI) {
		record, isRecorded = spec.Brought{Digest: c.digest, ByCI: s.isCI()}, true
	}
	if isRecorded && s.records {
		app.Brought = withEntry(app.Brought, c.name, record)
	}
	return app
}

func (s settler) refuse(offers []offer) error {
	if len(offers) == 0 {
		return nil
	}

	var names []string
	for _, o := range offers {
		names = append(names, strings.TrimPrefix(o.name, spec.SecretFilePrefix))
	}
	remedy := "to replace that, add " + s.nameFlags(offers) + "; to keep it, add -keep-env"
	if !s.isCI() {
		remedy += "; if this is CI, set CI=true"
	}
	return api.Errorf(api.CodeConflict, remedy, "nothing was changed: this machine's %s differs from what is stored",
		joinFirst(slices.Compact(slices.Sorted(slices.Values(names)))))
}

// nameFlags returns the flags that store the offers. -secret-env can only name what the shell or the folder has under that name.
func (s settler) nameFlags(offers []offer) string {
	var flags []string
	for _, o := range offers {
		isAtHand := o.isSecret &&
			(s.Getenv(o.name) == o.value || (spec.IsSecretFile(o.name) && !o.isDerived))
		if !s.isDeploy || !isAtHand {
			return "-switch-env"
		}
		flags = append(flags, "-secret-env "+api.ShellQuote(o.name))
	}
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(flags))), " ")
}
