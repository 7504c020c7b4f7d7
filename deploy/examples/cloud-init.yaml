#cloud-config
# A new Debian or Ubuntu server that joins the cluster by itself; the apps that were deployed arrive and start as soon as it has. Give all servers the same text, with
# your own key (meshnode keygen), the address of one of them, which founds the cluster, and the place where you keep the package.
# A server that may be shut down at any time also gets MESHNODE_TEMPORARY=true.
packages: [curl, nodejs]
write_files:
  - path: /etc/meshnode/meshnode.env
    permissions: "0600"
    content: |
      MESHNODE_JOIN=10.0.0.10
      MESHNODE_KEY=mk1-...
runcmd:
  - [curl, -fsSL, --retry, "10", --retry-connrefused, -o, /tmp/meshnode.deb, "https://packages.example.com/meshnode.deb"]
  - [apt-get, install, -y, -o, "Dpkg::Options::=--force-confold", /tmp/meshnode.deb]
  - [systemctl, enable, --now, meshnode]
