# The packages for Debian and Fedora, and for what is made of them. build.sh fills in the variables and lays out tree/, the files below /usr.
name: meshnode
version: ${VERSION}
version_schema: none
arch: ${ARCH}
platform: linux
section: admin
priority: optional
maintainer: ${MAINTAINER}
description: |
  process manager and load balancer in one program
  meshnode runs a Node.js app, or any other server program, on every core of
  one or more servers, and gives each connection to the least-loaded worker
  of all of them.

contents:
  - src: tree/bin/meshnode
    dst: /usr/bin/meshnode
  - src: tree/lib/meshnode/
    dst: /usr/lib/meshnode/
  - src: tree/lib/systemd/system/meshnode.service
    dst: /usr/lib/systemd/system/meshnode.service
  - src: tree/share/man/man1/meshnode.1.gz
    dst: /usr/share/man/man1/meshnode.1.gz
  - src: tree/share/bash-completion/completions/meshnode
    dst: /usr/share/bash-completion/completions/meshnode
  - src: tree/share/fish/vendor_completions.d/meshnode.fish
    dst: /usr/share/fish/vendor_completions.d/meshnode.fish
  - src: tree/share/zsh/site-functions/_meshnode
    dst: /usr/share/zsh/vendor-completions/_meshnode
    packager: deb
  - src: tree/share/zsh/site-functions/_meshnode
    dst: /usr/share/zsh/site-functions/_meshnode
    packager: rpm
  # What rpm is to remove with the last package that has something in it; dpkg does so by itself.
  - { dst: /usr/share/bash-completion/completions, type: dir, packager: rpm }
  - { dst: /usr/share/fish, type: dir, packager: rpm }
  - { dst: /usr/share/fish/vendor_completions.d, type: dir, packager: rpm }
  - { dst: /usr/share/zsh/site-functions, type: dir, packager: rpm }
  - { dst: /usr/lib/meshnode, type: dir, packager: rpm }
  - { dst: /etc/meshnode, type: dir, packager: rpm }
  # It is there for the cluster key, which is nobody else's to read.
  - src: deploy/packages/meshnode.env
    dst: /etc/meshnode/meshnode.env
    type: config|noreplace
    file_info: { mode: 0600 }

scripts:
  postinstall: deploy/packages/postinstall.sh
  preremove: deploy/packages/preremove.sh
  postremove: deploy/packages/postremove.sh

overrides:
  deb:
    depends: [passwd]
  rpm:
    depends: [shadow-utils]

rpm:
  summary: process manager and load balancer in one program
  buildhost: localhost # of every build, so that each of one commit is the same
deb:
  compression: xz
