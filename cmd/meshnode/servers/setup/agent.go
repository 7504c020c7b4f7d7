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
	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/node/portable/api"
)

// AgentCommand is the hidden command that starts the agent, which runs setup calls over SSH for a client of the same version.
const AgentCommand = "ssh-setup"

// Call names a remote procedure of the agent, with its request and response types.
type Call[In, Out any] string

// The agent's calls. newHandlers maps them to their implementations.
const (
	Inspect       Call[api.None, Facts]            = "inspect"
	CheckPorts    Call[[]string, []string]         = "check ports"
	FindSources   Call[[]netip.Addr, []netip.Addr] = "find sources"
	Listen        Call[Target, api.None]           = "listen"
	Probe         Call[[]Target, []ProbeResult]    = "probe"
	Diagnose      Call[Variables, []api.Check]     = "diagnose"
	PlanRules     Call[Access, Rules]              = "plan rules"
	OpenFirewall  Call[Access, api.None]           = "open firewall"
	InstallNodeJS Call[api.None, api.None]         = "add Node.js"
	StartService  Call[Variables, api.None]        = "start service"
	GrantSocket   Call[int, bool]                  = "grant socket"
	Upgrade       Call[api.None, api.None]         = "upgrade"
	UpdateService Call[api.None, api.None]         = "update service"

	Remove         Call[api.None, api.None]                    = "remove"
	Reboot         Call[api.None, api.None]                    = "reboot"
	ForgetCluster  Call[api.None, api.None]                    = "forget cluster"
	SetUpDatabase  Call[dbsetup.Instance, api.None]            = "set up database"
	InspectReplica Call[dbsetup.Replica, dbsetup.ReplicaFacts] = "inspect replica"
	// DialNode connects the call's stream to the node's socket.
	DialNode Call[api.None, api.None] = "dial node"
)

// message is a request, a progress note or a result. It is sent without a newline, which after DialNode would be read as node traffic.
type message struct {
	Call  string          `json:"call,omitempty"`
	Note  string          `json:"note,omitempty"`
	Error string          `json:"error,omitempty"`
	Value json.RawMessage `json:"value"`
}

const maxCallBytes = 64 << 20

func sendMessage(w io.Writer, m message, value any) (err error) {
	if m.Value, err = json.Marshal(value); err != nil {
		return err
	}
	data, err := json.Marshal(m)
	if err == nil {
		_, err = w.Write(data)
	}
	return err
}

// ErrConnectionEnded means that a call may have been made, or not.
var ErrConnectionEnded = errors.New("the SSH connection has ended")

// Do performs the call on stream, which must be a new stream to an agent. It passes progress notes to report.
func (c Call[In, Out]) Do(stream io.ReadWriter, in In, report func(note string)) (out Out, err error) {
	err = sendMessage(stream, message{Call: string(c)}, in)
	for decoder := json.NewDecoder(io.LimitReader(stream, maxCallBytes)); err == nil; {
		var m message
		switch err = decoder.Decode(&m); {
		case err != nil:
		case m.Note != "":
			report(m.Note)
		case m.Error != "":
			return out, errors.New(m.Error)
		default:
			err = json.Unmarshal(m.Value, &out)
			return out, err
		}
	}
	return out, fmt.Errorf("%w (%w); repeat the command", ErrConnectionEnded, err)
}

type handlers map[string]func(context.Context, json.RawMessage) (any, error)

func (c Call[In, Out]) registerHandler(h handlers, handle func(context.Context, In) (Out, error)) {
	h[string(c)] = func(ctx context.Context, data json.RawMessage) (any, error) {
		var in In
		if err := json.Unmarshal(data, &in); err != nil {
			return nil, err
		}
		return handle(ctx, in)
	}
}

// withLock wraps change in the setup lock, so that it waits for any change that an interrupted client left running.
func withLock[In any](m Machine, change func(context.Context, In) error) func(context.Context, In) (api.None, error) {
	return func(ctx context.Context, in In) (api.None, error) {
		return api.None{}, m.runLocked(ctx, func() error { return change(ctx, in) })
	}
}

func (m Machine) newHandlers() handlers {
	h := handlers{}
	Inspect.registerHandler(h, m.gatherFacts)
	CheckPorts.registerHandler(h, m.checkPorts)
	FindSources.registerHandler(h, findSources)
	Listen.registerHandler(h, m.listenForProbes)
	Probe.registerHandler(h, probeTargets)
	Diagnose.registerHandler(h, m.runDiagnostics)
	PlanRules.registerHandler(h, m.planRules)
	SetUpDatabase.registerHandler(h, m.SetUpDatabase)
	GrantSocket.registerHandler(h, m.grantSocket)
	OpenFirewall.registerHandler(h, withLock(m, m.openFirewall))
	InstallNodeJS.registerHandler(h, withLock(m, m.installNodeJS))
	StartService.registerHandler(h, withLock(m, m.startService))
	Upgrade.registerHandler(h, withLock(m, m.upgradeNode))
	UpdateService.registerHandler(h, withLock(m, m.updateService))
	ForgetCluster.registerHandler(h, withLock(m, m.forgetCluster))
	Remove.registerHandler(h, withLock(m, m.removeFromCluster))
	Reboot.registerHandler(h, withLock(m, m.reboot))
	m.registerReplicaSteps(h)
	return h
}

// ServeAgent serves calls until the client disconnects. Changes in progress still run to completion.
func (m Machine) ServeAgent(ctx context.Context, in io.Reader, out io.WriteCloser) error {
	var calls sync.WaitGroup
	defer calls.Wait()
	m.probeListener = &system.HeldPorts{}
	defer m.probeListener.Close()
	connected, disconnect := context.WithCancel(ctx)
	defer disconnect()
	return connect.ServeRelay(ctx, in, out, func(context.Context) (net.Conn, error) {
		relayEnd, agentEnd := net.Pipe()
		calls.Go(func() {
			defer agentEnd.Close()
			defer context.AfterFunc(connected, func() { agentEnd.Close() })()
			m.serveCall(context.WithoutCancel(ctx), agentEnd)
		})
		return relayEnd, nil
	})
}

// serveCall handles one call. Write errors are ignored because they only mean that the client has disconnected.
func (m Machine) serveCall(ctx context.Context, stream net.Conn) {
	var request message
	if json.NewDecoder(io.LimitReader(stream, maxCallBytes)).Decode(&request) != nil {
		return
	}
	m.System.Report = func(note string) { _ = sendMessage(stream, message{Note: note}, nil) }
	var result any
	err := fmt.Errorf("the program for servers does not know %q; install meshnode again", request.Call)
	if request.Call == string(DialNode) {
		if err = m.relayToNode(ctx, stream); err == nil {
			return
		}
	} else if handle := m.newHandlers()[request.Call]; handle != nil {
		result, err = handle(ctx, request.Value)
	}
	var response message
	if err != nil {
		response.Error = err.Error()
	}
	_ = sendMessage(stream, response, result)
}

func (m Machine) relayToNode(ctx context.Context, stream net.Conn) error {
	node, err := connect.DialSocket(m.socketPath(), "")(ctx)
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
