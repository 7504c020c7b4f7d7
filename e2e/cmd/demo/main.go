package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
)

func main() {
	first := flag.String("first", "127.0.0.1", "address of the first server; the others take the next ones")
	bin := flag.String("bin", filepath.Join("bin", "meshnode"), "where to build meshnode, from the root of its source")
	socket := flag.String("control", "", "send the arguments as a command to the running demo that listens on this socket")
	flag.Parse()
	// In "make demo | tee log", Ctrl-C ends tee first. The demo must outlive its next write to clean up.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	var err error
	if *socket != "" {
		err = sendCommand(ctx, *socket, flag.Args())
	} else {
		err = run(ctx, *first, *bin)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		os.Exit(1)
	}
}

// run builds meshnode, shows the demo until ctx ends, and cleans up.
func run(ctx context.Context, first, bin string) error {
	addr, err := netip.ParseAddr(first)
	if err != nil || !addr.Is4() || !addr.IsLoopback() {
		return fmt.Errorf("-first %s: not a loopback address such as 127.0.0.1", first)
	}
	root, err := findSourceRoot()
	if err != nil {
		return err
	}
	if !filepath.IsAbs(bin) {
		bin = filepath.Join(root, bin)
	}
	dir, err := os.MkdirTemp("", "meshnode-demo-")
	if err != nil {
		return err
	}
	c := &cluster{bin: bin, dir: dir, first: addr}
	err = setUp(ctx, c, root)
	if err == nil {
		err = show(ctx, c)
	}
	if ctx.Err() != nil {
		err = nil // Ctrl-C has interrupted a step
	}
	fmt.Println("stopping ...")
	return errors.Join(err, c.stop(), os.RemoveAll(dir))
}

// setUp returns when the shop serves.
func setUp(ctx context.Context, c *cluster, root string) error {
	fmt.Println("building meshnode and the shop ...")
	if err := build(ctx, root, "./cmd/meshnode", c.bin); err != nil {
		return err
	}
	if err := fillFolder(ctx, c, root); err != nil {
		return err
	}
	fmt.Printf("starting %d simulated servers ...\n", firstServers)
	if err := c.start(ctx); err != nil {
		return err
	}
	if err := addContext(ctx, c); err != nil {
		return err
	}
	// Port 80 needs root. And for root, isolation would leave the project's user on this machine.
	if _, err := c.output(ctx, "set", fmt.Sprint("http_port=", sitePort), "isolation=off"); err != nil {
		return err
	}
	fmt.Println("\n$ meshnode deploy")
	deploy := exec.CommandContext(ctx, c.path("meshnode"), "deploy", "-settle", "0", c.path("shop"))
	text, err := deploy.CombinedOutput()
	fmt.Print(string(text))
	if err != nil {
		return fmt.Errorf("deploy the shop: %w", err)
	}
	return nil
}

// show runs the dashboard and the visitors, and carries out pasted commands, until ctx ends.
func show(ctx context.Context, c *cluster) error {
	control, err := openControl(ctx, c)
	if err != nil {
		return err
	}
	defer control.close()
	shopURL := fmt.Sprintf("http://%s:%d", c.first, sitePort)
	dashboardURL, stopDashboard, err := openDashboard(ctx, c)
	if err != nil {
		return err
	}
	defer stopDashboard()
	fmt.Printf("\nShop       %s\nDashboard  %s\n", shopURL, dashboardURL)
	printGuide(c)
	newVisitors(shopURL).run(ctx)
	return nil
}

func build(ctx context.Context, root, pkg, bin string) error {
	// An interrupted go command would leave its work folder and its compilers behind.
	work, err := os.MkdirTemp("", "meshnode-demo-build-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", bin, pkg)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOTMPDIR="+work)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", pkg, err, text)
	}
	return nil
}

// findSourceRoot returns the top folder of meshnode's source, from the working folder up.
func findSourceRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "cmd", "meshnode")); err == nil {
			return dir, nil
		}
	}
	return "", errors.New("run it inside the source of meshnode: make demo")
}
