package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"
)

const (
	controlSocket = "demo.sock"
	errorTrailer  = "Demo-Error" // a trailer, because a command's output is sent before its result is known
)

// control carries out the pasted commands that kill and start servers.
type control struct {
	cluster *cluster
	server  *http.Server

	mu sync.Mutex // lets one command at a time use the cluster
}

func openControl(ctx context.Context, c *cluster) (*control, error) {
	listener, err := net.Listen("unix", c.path(controlSocket))
	if err != nil {
		return nil, err
	}
	ctl := &control{cluster: c}
	ctl.server = &http.Server{Handler: ctl, ReadHeaderTimeout: time.Minute, BaseContext: func(net.Listener) context.Context { return ctx }}
	go func() { _ = ctl.server.Serve(listener) }() // it ends by close
	return ctl, nil
}

// close waits for the running command, so that no server starts afterwards.
func (ctl *control) close() {
	_ = ctl.server.Shutdown(context.Background()) // only the listener's Close can fail
}

func (ctl *control) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctl.mu.Lock()
	defer ctl.mu.Unlock()
	w.Header().Set("Trailer", errorTrailer)
	say := func(text string) {
		fmt.Fprintln(w, strings.TrimRight(text, "\n"))
		_ = http.NewResponseController(w).Flush() // the user may have interrupted the command
	}
	err := ctl.carryOut(r.Context(), r.URL.Query()["arg"], say)
	if r.Context().Err() != nil {
		err = errors.New("the demo has ended") // or the user has left, and reads nothing
	}
	if err != nil {
		w.Header().Set(errorTrailer, err.Error())
	}
}

func (ctl *control) carryOut(ctx context.Context, args []string, say func(string)) error {
	var err error
	switch {
	case len(args) == 2 && args[0] == "kill":
		err = ctl.kill(ctx, args[1], say)
	case len(args) == 2 && args[0] == "start":
		err = ctl.start(ctx, args[1], say)
	case len(args) == 1 && args[0] == "join":
		err = ctl.join(ctx, say)
	default:
		err = errors.New("the commands are: kill SERVER, start SERVER, join")
	}
	if err != nil {
		return err
	}
	status, err := ctl.cluster.output(ctx, "status")
	if err != nil {
		return err
	}
	say("\n$ meshnode status\n" + string(status))
	return nil
}

func (ctl *control) kill(ctx context.Context, name string, say func(string)) error {
	s, err := ctl.cluster.findServer(name)
	if err != nil {
		return err
	}
	if !s.isRunning() {
		say(name + " is already down")
		return nil
	}
	if len(ctl.cluster.runningServers()) == 1 {
		return fmt.Errorf("%s is the last server; Ctrl-C ends the demo", name)
	}
	s.kill()
	say(name + " and its workers have got kill -9; waiting for the others to notice ...")
	return ctl.cluster.awaitFailed(ctx, s)
}

func (ctl *control) start(ctx context.Context, name string, say func(string)) error {
	s, err := ctl.cluster.findServer(name)
	if err != nil {
		return err
	}
	if s.isRunning() {
		say(name + " is already up")
		return nil
	}
	return ctl.boot(ctx, s, say)
}

func (ctl *control) join(ctx context.Context, say func(string)) error {
	s, err := ctl.cluster.addServer()
	if err != nil {
		return err
	}
	return ctl.boot(ctx, s, say)
}

func (ctl *control) boot(ctx context.Context, s *server, say func(string)) error {
	if err := s.start(); err != nil {
		return err
	}
	say("$ MESHNODE_KEY=... meshnode " + strings.Join(s.args, " "))
	say("waiting for " + s.name + " to run the shop ...")
	return ctl.cluster.awaitWorkers(ctx, s)
}

// sendCommand has the running demo carry out a command, and prints its output.
func sendCommand(ctx context.Context, socket string, args []string) error {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://demo/?"+url.Values{"arg": args}.Encode(), nil)
	if err != nil {
		return err
	}
	client := &http.Client{Transport: &http.Transport{DialContext: dial}}
	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if _, err := io.Copy(os.Stdout, res.Body); err != nil {
		return err
	}
	if text := res.Trailer.Get(errorTrailer); text != "" {
		return errors.New(text)
	}
	return nil
}
