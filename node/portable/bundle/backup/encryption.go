package backup

import (
	"errors"

	"filippo.io/age"
)

// EncryptedMagic begins an encrypted backup.
const EncryptedMagic = "age-encryption.org/"

// workFactor is low because the passphrase is a random key, and the default takes 256 MiB.
const workFactor = 10

// Keyring makes cluster keys the passphrases of age. It is an age.Recipient for the first key, and an age.Identity for all.
type Keyring struct {
	Keys []string
	Used string // the key with which Unwrap has last succeeded
}

// Wrap encrypts the key of one file.
func (k *Keyring) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	recipient, err := age.NewScryptRecipient(k.Keys[0])
	if err != nil {
		return nil, err
	}
	recipient.SetWorkFactor(workFactor)
	return recipient.Wrap(fileKey)
}

// Unwrap decrypts the key of one file, or returns age.ErrIncorrectIdentity.
func (k *Keyring) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, key := range k.Keys {
		identity, err := age.NewScryptIdentity(key)
		if err != nil { // it is empty
			continue
		}
		identity.SetMaxWorkFactor(workFactor)
		fileKey, err := identity.Unwrap(stanzas)
		if !errors.Is(err, age.ErrIncorrectIdentity) {
			k.Used = key
			return fileKey, err
		}
	}
	return nil, age.ErrIncorrectIdentity
}
