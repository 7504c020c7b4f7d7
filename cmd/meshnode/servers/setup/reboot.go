package setup

import (
	"context"
	"os"

	"meshnode/node/portable/api"
)

// rebootMark is in memory, so it is there until the server has booted again.
const rebootMark = "/run/meshnode-rebooting"

// reboot returns before the shutdown, in which the node hands its work over.
func (m Machine) reboot(ctx context.Context, _ api.None) error {
	err := os.WriteFile(rebootMark, nil, 0o644)
	if err != nil {
		return err
	}
	return m.System.RunAll(ctx, []string{"systemctl", "reboot", "--no-block"})
}
