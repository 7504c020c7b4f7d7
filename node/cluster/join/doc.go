// Package join connects a server to its cluster and admits new servers. It manages the server's identity, the data folder, the cluster key
// and the secrets sealed (encrypted) with that key.
//
// It does not manage apps or workers. It reads members and configuration from the cluster.View that it creates with the peer port.
//
// Concurrency: a Joiner is safe for concurrent use once Open has returned; Run and AdmissionDesk.Serve block until their context ends.
//
// Errors: errors from Open are written for the operator and include a remedy.
//
// Read joiner.go (identity), folder.go and key.go (stored state), founding.go, joining.go, hello.go and names.go (founding and joining),
// asking.go, admission.go and tokens.go (joining without the key), keyring.go and rotate.go (key rotation), secrets.go (sealing),
// cookies.go (cookie keys), offline.go (checks without a running node), then metrics.go. address.go and contacts.go connect the package to
// node/cluster/advertise.
package join
