package appfile

import (
	"errors"
	"fmt"
	"strconv"

	"meshnode/store/spec"
)

func serviceOptions(c *appConfig) []Option {
	return []Option{
		{Keys: "serves", Flags: "serves",
			Usage: "`check` send a worker connections only while this check passes: a built-in like postgres-primary, a URL or a command",
			Text:  "a built-in check, URL or command that decides whether a worker [accepts connections now](services.md#the-serves-check)",
			set:   bindValue(readCheck, &c.app.Service.Serves)},
		{Keys: "one_primary", Flags: "one-primary", Usage: "with -serves: send connections to at most one server's instance",
			Text: "with `serves`: send connections to [at most one server's instance](services.md#one-primary)",
			set:  bindBool(&c.app.Service.OnePrimary)},
		{Keys: "connect", Flags: "connect", Usage: "`host:port` instead of a script: the address of a program run outside meshnode",
			Text: "instead of `script`: the address of [a program run outside meshnode](services.md#a-database-under-systemd)",
			set:  bindValue(readConnect, &c.app.Service.Connect)},
	}
}

// readCheck accepts only strings, because the booleans true and false would be valid shell commands.
func readCheck(v value) (string, error) {
	if v.kind != text {
		return "", fmt.Errorf("must be a URL or a command, not %s", v.kind)
	}
	return v.word, nil
}

func readConnect(v value) (string, error) {
	addr, err := v.scalar()
	if _, portErr := strconv.ParseUint(addr, 10, 16); portErr == nil {
		addr = "127.0.0.1:" + addr
	}
	return addr, err
}

// HasConnect reports whether -connect gives the address of an external program, in which case no script is needed.
func (f *Flags) HasConnect() bool { return f.app.Service.Connect != "" }

// setPlaceholderCommand gives an app that only connects to an external program meshnode's own placeholder process as its worker.
func (c *appConfig) setPlaceholderCommand() error {
	if c.run.script != "" || len(c.run.args) > 0 {
		return errors.New("an app with connect runs no program; " +
			"remove either connect or the script and its arguments (-connect '' clears connect)")
	}
	if c.app.Name == "" {
		return errors.New("an app with connect has no script to be named after; give it a name")
	}
	c.app.Command = []string{spec.Self, spec.Placeholder}
	if c.instances == "max" {
		c.instances = "1"
	}
	return nil
}

// resolveServiceMode selects port mode, which serves and connect need. A Node.js program may ignore PORT, so its mode must be explicit.
func (c *appConfig) resolveServiceMode() {
	a := &c.app
	if !a.Service.IsZero() &&
		(a.Mode == "" || a.Mode == spec.ModeAuto) &&
		!StartsNode(a.Command) {
		a.Mode = spec.ModePort
	}
}

// needsNoFolder reports whether the app should run in "/", because the operator's folder rarely exists on a database server.
func (c *appConfig) needsNoFolder() bool {
	return c.app.Service.Connect != "" && c.run.cwd == "" && c.run.root == ""
}
