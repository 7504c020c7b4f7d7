package certs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/node/api/findings"

	"meshnode/node/host/dns"

	"github.com/hashicorp/go-hclog"
	"github.com/mholt/acmez/v3/acme"
	"golang.org/x/sys/unix"

	"meshnode/node/api"
	"meshnode/node/host/tool"
	"meshnode/store/spec"
)

const (
	hookLimit  = 2 * time.Minute // for one run of the hook
	hookOutput = 1 << 20         // bytes
	// propagationLimit is how long a record may take to appear. Then the CA is asked anyway: this server may see another
	// zone than the CA does, or may not reach the name servers.
	propagationLimit = 2 * time.Minute
	// secondaryDelay is for name servers that this server cannot see, such as other machines behind an anycast address.
	secondaryDelay = 5 * time.Second
	dnsLimit       = hookLimit + propagationLimit + secondaryDelay

	// recordsFolder holds "NAME VALUE" of each record that may exist, so that the next leader can remove it.
	recordsFolder = "records/"
)

// dnsError is a failure of the hook. It concerns one host, and is never an outage of the CA.
type dnsError struct{ error }

// hook runs the operator's program: <command> add|remove NAME VALUE.
type hook struct {
	command []string
	env     []string
	node    string
	log     hclog.Logger
}

// hookOf returns the configured hook, or nil.
func (t *Terminator) hookOf(c *spec.Cluster) *hook {
	command := strings.Fields(c.Setting(spec.SettingDNSHook))
	if len(command) == 0 {
		return nil
	}
	return &hook{command: command, env: t.environ, node: t.vault.cluster.Node, log: t.log}
}

// hookWarnings reports a hook that this server cannot run. It would otherwise fail months later, when this server leads.
func (t *Terminator) hookWarnings(c *spec.Cluster) []api.Warning {
	h := t.hookOf(c)
	if h == nil {
		return nil
	}
	if err := unix.Access(h.command[0], unix.X_OK); err != nil {
		return []api.Warning{findings.DNSHookMissing.New(findings.Subject(h.node), h.command[0], err)}
	}
	return nil
}

func (h *hook) run(ctx context.Context, verb, name, value string) error {
	answer, err := tool.Evaluate(ctx, tool.Evaluation{Command: slices.Concat(h.command, []string{verb, name, value}),
		Env: h.env, Time: hookLimit, Size: hookOutput})
	if err == nil && answer.Code != 0 {
		output := bytes.TrimSpace(slices.Concat(answer.Out, []byte("\n"), answer.Err))
		err = fmt.Errorf("exit code %d: %.200q", answer.Code, output[bytes.LastIndexByte(output, '\n')+1:])
	}
	if err != nil {
		return dnsError{fmt.Errorf("the program of %s failed to %s %s on %s: %w", spec.SettingDNSHook, verb, name, h.node, err)}
	}
	return nil
}

// publish adds the TXT record of a challenge, and waits until the name servers have it. The caller withdraws the
// record, after an error too.
func (a *attempt) publish(ctx context.Context, challenge acme.Challenge) error {
	name, value := challenge.DNS01TXTRecordName(), challenge.DNS01KeyAuthorization()
	if err := a.Store(ctx, recordsFolder+a.host, []byte(name+" "+value)); err != nil {
		return err
	}
	if err := a.hook.run(ctx, "add", name, value); err != nil {
		return err
	}
	waiting, cancel := context.WithTimeout(ctx, propagationLimit)
	defer cancel()
	for !dns.IsPropagated(waiting, name+".", value) {
		if !pause(waiting, nil, time.Second) {
			a.hook.log.Warn("this server does not see the record that the DNS hook has added", "what", a.host)
			break
		}
	}
	pause(ctx, nil, secondaryDelay)
	return ctx.Err()
}

// withdraw removes the TXT record for a host. It tries once, because a record that stays does no harm. If this server
// stops leading first, the next leader removes the record.
func (a *ca) withdraw(ctx context.Context, host string) {
	record, err := a.Load(ctx, recordsFolder+host)
	if err != nil || a.hook == nil {
		return
	}
	name, value, _ := strings.Cut(string(record), " ")
	err = a.hook.run(ctx, "remove", name, value)
	if ctx.Err() != nil {
		return
	}
	if err := errors.Join(err, a.Delete(ctx, recordsFolder+host)); err != nil {
		a.hook.log.Warn("a TXT record may be left in the DNS", "what", name, "err", err)
	}
}

// withdrawAll removes the records of interrupted orders. No order of this server may be under way.
func (a *ca) withdrawAll(ctx context.Context) {
	for name := range a.secrets() {
		if host, ok := strings.CutPrefix(name, acmePrefix+recordsFolder); ok {
			a.withdraw(ctx, host)
		}
	}
}
