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
	// variableRef matches ${...}, and $${, the escape for a literal ${.
	variableRef  = regexp.MustCompile(`\$\$\{|\$\{[A-Za-z_][^}]*\}`)
	variableName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

	errBadReference = errors.New("write ${NAME} without a default, which could replace the stored secret; $${ stands for the text ${")
)

// readSecrets reads secret_env: a list of names, or an object of values. A value missing from the operator's shell becomes spec.Masked, so
// the cluster keeps the stored secret, or refuses the change if it has none.
func (d *draft) readSecrets(v value) (map[string]string, error) {
	if v.kind == list {
		return d.readSecretNames(v)
	}
	if v.kind != object {
		return nil, fmt.Errorf("must be a list of names or an object of variables, not %s", v.kind)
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

func (d *draft) readSecretNames(v value) (map[string]string, error) {
	secrets := make(map[string]string)
	for i, name := range v.list {
		if name.kind != text || !variableName.MatchString(name.word) { // may be a secret value, so keep it out of the message
			return nil, fmt.Errorf("item %d of the list is not a variable name; list names only, like [STRIPE_KEY]", i+1)
		}
		if secrets[name.word] = d.shellValue(name.word); secrets[name.word] == "" {
			secrets[name.word] = spec.Masked
		}
		d.noteShellSecret(name.word, secrets[name.word])
	}
	return secrets, nil
}

// expandSecret replaces each ${NAME} with the shell's value. A value that a JavaScript file took from the shell is not expanded again.
func (d *draft) expandSecret(key, secret string) (_ string, err error) {
	if secret == "$"+key {
		secret = "${" + key + "}"
	}
	if d.file.evaluated && slices.ContainsFunc(d.environ, func(pair string) bool { return strings.HasSuffix(pair, "="+secret) }) {
		d.noteShellSecret(key, secret)
		return secret, nil
	} else if d.file.evaluated && strings.Contains(secret, "undefined") { // JavaScript interpolated an unset variable
		return spec.Masked, nil
	}
	complete, usesShell := true, false
	secret = variableRef.ReplaceAllStringFunc(secret, func(found string) string {
		if found == "$${" {
			return "${"
		}
		name := found[2 : len(found)-1]
		usesShell = true
		if !variableName.MatchString(name) {
			err = errBadReference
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
	if usesShell {
		d.noteShellSecret(key, secret)
	}
	return secret, err
}

func (d *draft) noteShellSecret(name, value string) {
	if header := d.file.Header; header != nil {
		header.FromShell = append(header.FromShell, name+"="+value)
	}
}

// shellValue returns "" for both unset and empty variables, because CI systems pass a missing secret as an empty string.
func (d *draft) shellValue(name string) string {
	for _, pair := range slices.Backward(withoutKey(d.environ)) { // hides the cluster key
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}
