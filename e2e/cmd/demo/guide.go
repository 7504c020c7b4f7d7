package main

import (
	"fmt"
	"strings"
)

// guide has a title above each command. The commands use only syntax that bash, zsh and fish share, and no comments, which an
// interactive zsh would take for arguments.
const guide = `
Paste these into another terminal, in any order, and watch the counter below.

Deploy without a lost request. An open page of the shop gets the new banner:
  date '+On sale since %T' > {banner} && {meshnode} deploy {good}

Deploy a release that cannot start. It is refused, and the shop stays up:
  {meshnode} deploy {broken}

Lose a server. Only requests that it is serving at that moment can be lost:
  {demo} kill s3

Bring it back. It catches up with the current release:
  {demo} start s3

Add one more server, by meshnode -join:
  {demo} join

Find the slow route and the failing one:
  {meshnode} routes shop

Read the logs of all servers:
  {meshnode} logs shop

Simulated visitors send {rate} requests a second to s1, and repeat none. /coupon fails on purpose.
A request is lost if it gets any other error, or no complete answer within {timeout}. Ctrl-C ends the demo.

`

func printGuide(c *cluster) {
	fmt.Print(strings.NewReplacer(
		"{meshnode}", quote(c.path("meshnode")),
		"{demo}", quote(c.path("demo")),
		"{banner}", quote(c.path("shop/banner.txt")),
		"{good}", quote(c.path("shop")),
		"{broken}", quote(c.path("broken-shop")),
		"{rate}", fmt.Sprint(requestRate),
		"{timeout}", requestTimeout.String(),
	).Replace(guide))
}
