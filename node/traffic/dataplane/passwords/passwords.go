package passwords

import (
	"crypto/sha1" //nolint:gosec // htpasswd -s writes it
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/GehirnInc/crypt"
	_ "github.com/GehirnInc/crypt/apr1_crypt"   // htpasswd's default
	_ "github.com/GehirnInc/crypt/md5_crypt"    // openssl passwd -1
	_ "github.com/GehirnInc/crypt/sha256_crypt" // htpasswd -2
	_ "github.com/GehirnInc/crypt/sha512_crypt" // htpasswd -5
	"golang.org/x/crypto/bcrypt"
)

const sha1Prefix = "{SHA}"

// Hash returns the bcrypt hash of a password.
func Hash(password string) (string, error) {
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	if err != nil {
		return "", fmt.Errorf("hash a password: %w", err)
	}
	return string(hash), nil
}

// Matches reports whether password matches a SHA-1, bcrypt ("$2") or crypt hash. It returns false for other formats.
func Matches(hash, password string) bool {
	if want, ok := strings.CutPrefix(hash, sha1Prefix); ok {
		got := sha1.Sum([]byte(password)) //nolint:gosec // see above
		return subtle.ConstantTimeCompare([]byte(base64.StdEncoding.EncodeToString(got[:])), []byte(want)) == 1
	}
	if strings.HasPrefix(hash, "$2") {
		return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
	}
	return crypt.IsHashSupported(hash) && crypt.NewFromHash(hash).Verify(hash, []byte(password)) == nil
}
