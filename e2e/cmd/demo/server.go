package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// server is a simulated server: a node with a loopback address and a data folder of its own.
type server struct {
	name    string
	bin     string
	args    []string
	env     []string
	logPath string

	process *os.Process   // nil until the first start
	exited  chan struct{} // closed when process has exited
}

func (s *server) start() error {
	log, err := os.Create(s.logPath)
	if err != nil {
		return err
	}
	defer log.Close() // the node has its own descriptor
	cmd := exec.Command(s.bin, s.args...)
	cmd.Env = s.env
	cmd.Stdout = log
	cmd.Stderr = log
	// Its own group keeps Ctrl-C from the node until the visitors have left. The signal ends it even if the demo is killed.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", s.name, err)
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // its log says why it has ended
		close(exited)
	}()
	s.process = cmd.Process
	s.exited = exited
	return nil
}

func (s *server) isRunning() bool {
	select {
	case <-s.exited:
		return false
	default:
		return s.process != nil
	}
}

// kill ends the keeper, and the kernel then kills the node and the workers.
func (s *server) kill() {
	_ = s.process.Kill() // it may have just ended
	<-s.exited
}

func (s *server) lastLogLines() string {
	text, err := os.ReadFile(s.logPath)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-5):], "\n")
}
