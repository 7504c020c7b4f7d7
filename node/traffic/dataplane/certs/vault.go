package certs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/cluster/sealed"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

var errConflict = errors.New("changed by another server in the meantime")

// vault stores secrets in the cluster configuration, encrypted with the cluster key.
type vault struct {
	cluster *cluster.View
	keys    *join.Keyring // nil with -insecure
}

func (v *vault) store() sealed.Store { return sealed.Store{Config: v.cluster, Keys: v.keys} }

// checkWritable returns an error for the operator if secrets cannot be stored.
func (v *vault) checkWritable() error {
	if v.keys == nil {
		return api.Errorf(api.CodeInvalid, "start the servers with a cluster key",
			"certificates are sealed with the cluster key, and this node runs with -insecure")
	}
	return nil
}

func (v *vault) decryptSecret(name string, s spec.Secret) (string, error) {
	if v.keys == nil {
		return "", errors.New("it is sealed with a cluster key, and this node runs with -insecure")
	}
	return v.keys.OpenShared(name, s.Text)
}

// putSecret stores a secret and returns its Raft index once this node has applied it. prev is the expected version (spec.Secret.Modified),
// 0 if the secret must not exist, or fsm.Any to overwrite any version. A mismatch returns errConflict.
func (v *vault) putSecret(ctx context.Context, name, text string, prev uint64) (uint64, error) {
	sealed := v.keys.SealShared(name, text)
	if len(sealed) > spec.MaxSecretBytes {
		return 0, api.Errorf(api.CodeInvalid, "", "%d bytes are too much for a certificate", len(text))
	}
	return v.proposeSecret(ctx, fsm.Secret{Name: name, Text: sealed, PrevModified: prev, Time: time.Now().Unix()})
}

// deleteSecret returns errConflict if the secret was changed since prev or is already deleted.
func (v *vault) deleteSecret(ctx context.Context, name string, prev uint64) (uint64, error) {
	return v.proposeSecret(ctx, fsm.Secret{Name: name, PrevModified: prev, Time: time.Now().Unix()})
}

func (v *vault) proposeSecret(ctx context.Context, s fsm.Secret) (uint64, error) {
	index, err := v.cluster.Propose(ctx, fsm.Command{Secret: &s})
	if code := api.CodeOf(err); code == api.CodeConflict || code == api.CodeNotFound {
		return 0, fmt.Errorf("%s: %w", s.Name, errConflict)
	}
	return index, err
}
