package appfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"meshnode/store/spec"
)

var (
	// reference finds ${...}, and $${ as the way to write ${ itself.
	reference    = regexp.MustCompile(`\$\$\{|\$\{[A-Za-z_][^}]*\}`)
	variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

	errNoReference = errors.New("write ${NAME} without a default, which could replace the stored secret; $${ stands for the text ${")
)

// readSecrets reads secret_env: a list of names, or an object of values. A value that this shell does not have becomes spec.Masked, so
// the cluster keeps its own or refuses the change.
func (d *draft) readSecrets(v value) (map[string]string, error) {
	if v.kind == list {
		return d.secretsByName(v)
	}
	if v.kind != object {
		return nil, fmt.Errorf("must be a list of names or an object of variables, and not %s", v.kind)
	}
	secrets, unset, err := v.variables()
	for _, e := range v.keys {
		if slices.Contains(unset, e.key) {
			secrets[e.key] = spec.Masked
		} else if secrets[e.key], err = d.expandSecret(e.key, secrets[e.key]); err != nil {
			return nil, fmt.Errorf("%s: %w", clip(e.key), err)
		}
	}
	return secrets, err
}

func (d *draft) secretsByName(v value) (map[string]string, error) {
	secrets := make(map[string]string)
	for i, name := range v.list {
		if name.kind != text || !variableName.MatchString(name.word) { // it may be a value, which no message repeats
			return nil, fmt.Errorf("number %d of the list is no name of a variable; list names only, like [STRIPE_KEY]", i+1)
		}
		if secrets[name.word] = d.shellValue(name.word); secrets[name.word] == "" {
			secrets[name.word] = spec.Masked
		}
	}
	return secrets, nil
}

// expandSecret replaces each ${NAME} by the shell's value. A value that has come from the shell is complete.
func (d *draft) expandSecret(key, secret string) (_ string, err error) {
	if secret == "$"+key {
		secret = "${" + key + "}"
	}
	if d.file.evaluated && slices.ContainsFunc(d.environ, func(pair string) bool { return strings.HasSuffix(pair, "="+secret) }) {
		return secret, nil
	} else if d.file.evaluated && strings.Contains(secret, "undefined") { // what JavaScript makes of a variable that is not set
		return spec.Masked, nil
	}
	complete := true
	secret = reference.ReplaceAllStringFunc(secret, func(found string) string {
		if found == "$${" {
			return "${"
		}
		name := found[2 : len(found)-1]
		if !variableName.MatchString(name) {
			err = errNoReference
		}
		if d.shellValue(name) == "" {
			complete = false
			if err == nil && name != key {
				d.warnOnce(fmt.Sprintf("%s is not set, so the secret %s gets no new value", name, clip(key)))
			}
		}
		return d.shellValue(name)
	})
	if !complete {
		secret = spec.Masked
	}
	return secret, err
}

// shellValue is empty for a variable that is not set. CI systems also pass a secret that they lack as an empty text.
func (d *draft) shellValue(name string) string {
	for _, pair := range slices.Backward(withoutKey(d.environ)) {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}
