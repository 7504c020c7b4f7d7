package certs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api/findings"

	"meshnode/node/host/dns"

	"github.com/hashicorp/go-hclog"
	"github.com/mholt/acmez/v3/acme"
	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/tool"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const (
	hookTimeout   = 2 * time.Minute // per run
	maxHookOutput = 1 << 20         // bytes
	// propagationTimeout limits the wait for a record to appear. Validation then proceeds anyway, because this server may see a different
	// zone than the CA or be unable to reach the name servers.
	propagationTimeout = 2 * time.Minute
	// secondaryDelay is an extra wait for name servers that this server cannot query, such as other machines behind an anycast address.
	secondaryDelay = 5 * time.Second
	dnsTimeout     = hookTimeout + propagationTimeout + secondaryDelay

	// recordsDir holds "NAME VALUE" of each record that may exist, so that the next leader can remove it.
	recordsDir = "records/"
)

// dnsError is a failure of the hook. It concerns one host, and is never an outage of the CA.
type dnsError struct{ error }

// dnsHook runs the operator's program that manages TXT records for DNS-01 challenges: <command> add|remove NAME VALUE.
type dnsHook struct {
	command []string
	env     []string
	node    string
	log     hclog.Logger
}

func (t *Terminator) newDNSHook(c *spec.Cluster) *dnsHook {
	command := strings.Fields(c.Setting(spec.SettingDNSHook))
	if len(command) == 0 {
		return nil
	}
	return &dnsHook{command: command, env: t.hookEnv, node: t.vault.cluster.Node, log: t.log}
}

// hookWarnings warns if this server cannot run the hook. Otherwise that might only show months later, when it becomes the leader.
func (t *Terminator) hookWarnings(c *spec.Cluster) []api.Warning {
	h := t.newDNSHook(c)
	if h == nil {
		return nil
	}
	if err := unix.Access(h.command[0], unix.X_OK); err != nil {
		return []api.Warning{findings.DNSHookMissing.New(findings.Subject(h.node), h.command[0], err)}
	}
	return nil
}

func (h *dnsHook) run(ctx context.Context, action, name, value string) error {
	result, err := tool.Evaluate(ctx, tool.Evaluation{Command: slices.Concat(h.command, []string{action, name, value}),
		Env: h.env, Time: hookTimeout, Size: maxHookOutput})
	if err == nil && result.Code != 0 {
		output := bytes.TrimSpace(slices.Concat(result.Out, []byte("\n"), result.Err))
		err = fmt.Errorf("exit code %d: %.200q", result.Code, output[bytes.LastIndexByte(output, '\n')+1:])
	}
	if err != nil {
		return dnsError{fmt.Errorf("the program of %s failed to %s %s on %s: %w", spec.SettingDNSHook, action, name, h.node, err)}
	}
	return nil
}

// addTXTRecord adds a challenge's record and waits for it to propagate. The caller must call removeTXTRecord, even after an error.
func (a *attempt) addTXTRecord(ctx context.Context, challenge acme.Challenge) error {
	name, value := challenge.DNS01TXTRecordName(), challenge.DNS01KeyAuthorization()
	if err := a.Store(ctx, recordsDir+a.host, []byte(name+" "+value)); err != nil {
		return err
	}
	if err := a.hook.run(ctx, "add", name, value); err != nil {
		return err
	}
	waitCtx, cancel := context.WithTimeout(ctx, propagationTimeout)
	defer cancel()
	for !dns.IsPropagated(waitCtx, name+".", value) {
		if !sleepOrChange(waitCtx, nil, time.Second) {
			a.hook.log.Warn("this server does not see the record that the DNS hook has added", "what", a.host)
			break
		}
	}
	sleepOrChange(ctx, nil, secondaryDelay)
	return ctx.Err()
}

// removeTXTRecord tries only once, because a leftover record is harmless. If leadership is lost first, the next leader removes it.
func (c *caClient) removeTXTRecord(ctx context.Context, host string) {
	record, err := c.Load(ctx, recordsDir+host)
	if err != nil || c.hook == nil {
		return
	}
	name, value, _ := strings.Cut(string(record), " ")
	err = c.hook.run(ctx, "remove", name, value)
	if ctx.Err() != nil {
		return
	}
	if err := errors.Join(err, c.Delete(ctx, recordsDir+host)); err != nil {
		c.hook.log.Warn("a TXT record may be left in the DNS", "what", name, "err", err)
	}
}

// removeStaleRecords removes the TXT records of interrupted orders. It must not run while this node has an order in progress.
func (c *caClient) removeStaleRecords(ctx context.Context) {
	for name := range c.allSecrets() {
		if host, ok := strings.CutPrefix(name, acmePrefix+recordsDir); ok {
			c.removeTXTRecord(ctx, host)
		}
	}
}
