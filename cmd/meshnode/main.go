package main

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/config"
	"meshnode/node/supervisor/keeper"
)

func main() {
	runtime.LockOSThread() // the node forks its workers on the main thread
	os.Exit(run())
}

// run carries out the command line and returns the exit code.
func run() int {
	dir, err := os.Getwd()
	if err != nil {
		dir = "/" // deleted under us: only relative paths are lost, and they say so themselves
	}
	width, height, terminal := terminalSize(os.Stdout)
	_, _, typed := terminalSize(os.Stdin)
	c := &console{
		in:         os.Stdin,
		out:        os.Stdout,
		screenSize: screenSize{width, height},
		typed:      typed && terminal && os.Getpid() != 1, // a container's first process was started by nobody's hand
		colour:     terminal && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb",
		errs:       os.Stderr,
		environ:    os.Environ(),
		dir:        dir,
		poll:       200 * time.Millisecond,
		version:    version(),
		runNode: func(ctx context.Context, s config.Settings, o nodeOptions) error {
			outlivePipes()
			return runNode(ctx, s, o)
		},
		newKey: newKey,
		boot:   realBoot(),
		places: realPlaces(),
	}
	ctx, cancel := untilSignal()
	defer cancel()
	return c.execute(ctx, os.Args[1:])
}

// untilSignal returns a context that ends with the first signal to stop. A later one ends the process at once, for an
// operator who does not want to wait for the drain.
func untilSignal() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	stop := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it, and so do we then
		stop = append(stop, syscall.SIGHUP)
	}
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, stop...)
	go func() {
		<-signals
		cancel()
		if keeper.IsNode(os.Environ()) {
			return // what an operator sends to all processes of the name comes twice; with the keeper this one ends at once
		}
		later(signals)
		os.Exit(exitFailed)
	}()
	return ctx, cancel
}

// sameSignal is how long after a signal another one is still the same: timeout(1) and many a script signal a process, and then its whole group.
const sameSignal = 100 * time.Millisecond

// later returns with the first signal that does not belong to the one that came just now.
func later(signals <-chan os.Signal) {
	for since := time.Now(); ; {
		<-signals
		if time.Since(since) > sameSignal {
			return
		}
	}
}

// outlivePipes keeps the node alive when the program that reads its output is gone. The signal is caught and not
// ignored, as workers would inherit the latter.
func outlivePipes() { signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) }

// terminalSize returns how many columns and lines a terminal has, 0 where it does not say; ok is false for a file that is no terminal.
func terminalSize(f *os.File) (width, height int, ok bool) {
	raw, err := f.SyscallConn() // Fd would make the file block
	if err != nil {
		return 0, 0, false
	}
	err = raw.Control(func(fd uintptr) {
		if size, err := unix.IoctlGetWinsize(int(fd), unix.TIOCGWINSZ); err == nil {
			width, height, ok = int(size.Col), int(size.Row), true
		}
	})
	return width, height, ok && err == nil
}
