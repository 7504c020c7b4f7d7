package dashboard

import (
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// OpenBrowser opens url in the user's browser if there is a display. It fails silently, so the caller should also print the URL.
func OpenBrowser(url string, environ []string) {
	hasEnv := func(name string) bool {
		return slices.ContainsFunc(environ, func(entry string) bool { return strings.HasPrefix(entry, name+"=") && entry != name+"=" })
	}
	var program string
	switch {
	case runtime.GOOS == "darwin":
		program = "open"
	case hasEnv("WSL_DISTRO_NAME"):
		program = "wslview"
	case hasEnv("DISPLAY") || hasEnv("WAYLAND_DISPLAY"): // without a display, xdg-open may start a text browser in this terminal
		program = "xdg-open"
	default:
		return
	}
	cmd := exec.Command(program, url)
	cmd.Env, cmd.SysProcAttr = environ, &syscall.SysProcAttr{Setsid: true} // Ctrl-C must not kill the browser
	if cmd.Start() == nil {
		go func() { _ = cmd.Wait() }()
	}
}
