package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"

	"meshnode/cmd/meshnode/connect"
	"meshnode/node/api"
)

// AgentVerb starts the agent. Help does not list it, and only a client of the same version talks to it.
const AgentVerb = "ssh-setup"

// Call is something that an agent does for its client.
type Call[In, Out any] string

// The calls. Each stands for the method of Machine with its name.
const (
	Inspect      Call[api.None, Facts]            = "inspect"
	CheckPorts   Call[[]string, []string]         = "check ports"
	FindSources  Call[[]netip.Addr, []netip.Addr] = "find sources"
	Listen       Call[Target, api.None]           = "listen"
	Probe        Call[[]Target, []Link]           = "probe"
	Diagnose     Call[Variables, []api.Check]     = "diagnose"
	PlanRules    Call[Opening, Rules]             = "plan rules"
	OpenFirewall Call[Opening, api.None]          = "open firewall"
	AddNodeJS    Call[api.None, api.None]         = "add Node.js"
	StartService Call[Variables, api.None]        = "start service"
	GrantSocket  Call[int, bool]                  = "grant socket"
	Upgrade      Call[api.None, api.None]         = "upgrade"
	Remove       Call[api.None, api.None]         = "remove"
	// DialNode connects its stream to the node's socket.
	DialNode Call[api.None, api.None] = "dial node"
)

// message is a request, a note about its progress, or its result. No line end follows, because a stream may go on as the node's.
type message struct {
	Call  string          `json:"call,omitempty"`
	Note  string          `json:"note,omitempty"`
	Error string          `json:"error,omitempty"`
	Value json.RawMessage `json:"value"`
}

const maxCallBytes = 64 << 20

func sendMessage(to io.Writer, m message, value any) (err error) {
	if m.Value, err = json.Marshal(value); err != nil {
		return err
	}
	text, err := json.Marshal(m)
	if err == nil {
		_, err = to.Write(text)
	}
	return err
}

// Do makes the call on a new stream to an agent.
func (c Call[In, Out]) Do(stream io.ReadWriter, in In, say func(note string)) (out Out, err error) {
	err = sendMessage(stream, message{Call: string(c)}, in)
	for answers := json.NewDecoder(io.LimitReader(stream, maxCallBytes)); err == nil; {
		var m message
		switch err = answers.Decode(&m); {
		case err != nil:
		case m.Note != "":
			say(m.Note)
		case m.Error != "":
			return out, errors.New(m.Error)
		default:
			err = json.Unmarshal(m.Value, &out)
			return out, err
		}
	}
	return out, fmt.Errorf("the SSH connection has ended (%w); repeat the command", err)
}

type handlers map[string]func(context.Context, json.RawMessage) (any, error)

func (c Call[In, Out]) answerWith(h handlers, answer func(context.Context, In) (Out, error)) {
	h[string(c)] = func(ctx context.Context, text json.RawMessage) (any, error) {
		var in In
		if err := json.Unmarshal(text, &in); err != nil {
			return nil, err
		}
		return answer(ctx, in)
	}
}

// withLock makes a change wait for the one that an interrupted client has left running.
func withLock[In any](m Machine, change func(context.Context, In) error) func(context.Context, In) (api.None, error) {
	return func(ctx context.Context, in In) (api.None, error) {
		return api.None{}, m.runLocked(ctx, func() error { return change(ctx, in) })
	}
}

func (m Machine) listHandlers() handlers {
	h := handlers{}
	Inspect.answerWith(h, m.inspect)
	CheckPorts.answerWith(h, m.checkPorts)
	FindSources.answerWith(h, findSources)
	Listen.answerWith(h, m.listen)
	Probe.answerWith(h, probe)
	Diagnose.answerWith(h, m.diagnose)
	PlanRules.answerWith(h, m.planRules)
	GrantSocket.answerWith(h, m.grantSocket)
	OpenFirewall.answerWith(h, withLock(m, m.openFirewall))
	AddNodeJS.answerWith(h, withLock(m, m.addNodeJS))
	StartService.answerWith(h, withLock(m, m.startService))
	Upgrade.answerWith(h, withLock(m, m.upgrade))
	Remove.answerWith(h, withLock(m, m.remove))
	return h
}

// ServeAgent answers calls until the client leaves. A change that has begun is finished all the same.
func (m Machine) ServeAgent(ctx context.Context, in io.Reader, out io.WriteCloser) error {
	var calls sync.WaitGroup
	defer calls.Wait()
	m.listener = &probeListener{}
	defer m.listener.close()
	connected, disconnect := context.WithCancel(ctx)
	defer disconnect()
	return connect.ServeRelay(ctx, in, out, func(context.Context) (net.Conn, error) {
		theirs, ours := net.Pipe()
		calls.Go(func() {
			defer ours.Close()
			defer context.AfterFunc(connected, func() { ours.Close() })()
			m.serveCall(context.WithoutCancel(ctx), ours)
		})
		return theirs, nil
	})
}

// serveCall ignores errors of writes: they mean that the client has left.
func (m Machine) serveCall(ctx context.Context, stream net.Conn) {
	var request message
	if json.NewDecoder(io.LimitReader(stream, maxCallBytes)).Decode(&request) != nil {
		return
	}
	m.Say = func(note string) { _ = sendMessage(stream, message{Note: note}, nil) }
	var result any
	err := fmt.Errorf("the program for servers does not know %q; install meshnode again", request.Call)
	if request.Call == string(DialNode) {
		if err = m.relayToNode(ctx, stream); err == nil {
			return
		}
	} else if handle := m.listHandlers()[request.Call]; handle != nil {
		result, err = handle(ctx, request.Value)
	}
	var answer message
	if err != nil {
		answer.Error = err.Error()
	}
	_ = sendMessage(stream, answer, result)
}

func (m Machine) relayToNode(ctx context.Context, stream net.Conn) error {
	node, err := connect.DialSocket(m.socket(), "")(ctx)
	if err != nil {
		return err
	}
	_ = sendMessage(stream, message{}, nil)
	go func() {
		_, _ = io.Copy(node, stream)
		node.Close()
	}()
	_, _ = io.Copy(stream, node)
	return nil
}
