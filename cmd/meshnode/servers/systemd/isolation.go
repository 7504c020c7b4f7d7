package systemd

// IsolationFile holds IsolationDropIn, relative to the folder of units.
const IsolationFile = UnitName + ".d/isolation.conf"

// IsolationDropIn is a systemd drop-in. It must work with every version of the unit that "meshnode startup" or a package has installed.
const IsolationDropIn = `# Written by meshnode isolate: the node runs as root, to start each project as a user of its own.
[Service]
` + rootUser + `Environment=MESHNODE_ISOLATE=true
# systemd would give the projects' files to root.
StateDirectory=
AmbientCapabilities=
CapabilityBoundingSet=
# Ports below 1024, and floating addresses.
CapabilityBoundingSet=CAP_NET_BIND_SERVICE CAP_NET_ADMIN CAP_NET_RAW
# Starting, watching, limiting and stopping the processes of other users.
CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_SYS_PTRACE CAP_SYS_NICE CAP_SYS_RESOURCE CAP_KILL
# Their files, and useradd.
CapabilityBoundingSet=CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_LEASE CAP_AUDIT_WRITE
# The eBPF program that gives connections straight to workers.
# The kernel's verifier refuses it without CAP_PERFMON.
CapabilityBoundingSet=CAP_BPF CAP_PERFMON
# Not "full", because useradd writes to /etc.
ProtectSystem=yes
# A project sees only its own processes, and cannot ask systemd for the others.
ProtectProc=invisible
InaccessiblePaths=-/run/dbus
# The node limits each project. A limit on the whole service would stop the node too.
TasksMax=infinity
# It blocks openat2, with which the node opens the files of projects.
RestrictSUIDSGID=no
` + restrictions

// rootUser names no user. Since version 255, systemd takes CAP_SETUID from a service that has User= and a filter of system calls
// (keep_seccomp_privileges in its exec-invoke.c). With NoNewPrivileges, even root does not get it back.
const rootUser = `# Empty means root. With User=root, systemd 255 and newer would not let the node change to a project's user.
User=
Group=
Environment=HOME=/root
Environment=SHELL=/bin/bash
`
