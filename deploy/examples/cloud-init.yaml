#cloud-config
# A new Debian or Ubuntu server that joins the cluster by itself; the apps that were deployed arrive and start as soon as it has. Give all servers the same text, with
# your own key (meshnode keygen), the address of one of them, which founds the cluster, and the place where you keep the package.
# A server that may be shut down at any time also gets MESHNODE_TEMPORARY=true.
packages: [curl, nftables]
write_files:
  - path: /etc/meshnode/meshnode.env
    permissions: "0600"
    content: |
      MESHNODE_JOIN=10.0.0.10
      MESHNODE_KEY=mk1-...
  # Every program on a server can fetch this text from the provider. The rules keep the users of projects from that, and so from the
  # provider's other metadata, such as an AWS role. DNS at that address (Google Cloud) stays open.
  - path: /etc/systemd/system/meshnode.service.d/metadata.conf
    content: |
      [Service]
      ExecStartPre=+/usr/sbin/nft -f /etc/meshnode/metadata.nft
  - path: /etc/meshnode/metadata.nft
    content: |
      table inet meshnode
      flush table inet meshnode
      table inet meshnode {
        chain output {
          type filter hook output priority 0
          meta skuid 70000-99999 ip daddr 169.254.169.254 tcp dport != 53 reject
          meta skuid 70000-99999 ip6 daddr fd00:ec2::254 reject
        }
      }
runcmd:
  - [curl, -fsSL, --retry, "10", --retry-connrefused, -o, /tmp/meshnode.deb, "https://packages.example.com/meshnode.deb"]
  - [apt-get, install, -y, -o, "DPkg::Lock::Timeout=900", -o, "Dpkg::Options::=--force-confold", /tmp/meshnode.deb]
  - [meshnode, server, setup] # Node.js with npm, and the service
