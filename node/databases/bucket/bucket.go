package bucket

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"filippo.io/age"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"meshnode/node/host/pipe"
	"meshnode/node/portable/bundle/backup"
)

const (
	// minPartSize is the memory that a small upload takes. S3 allows 10,000 parts, and Scaleway 1,000.
	minPartSize, maxParts = 16 << 20, 990
	maxObjects            = 1_000_000
)

// Bucket is a folder in a bucket.
type Bucket struct {
	client       *minio.Client
	name, prefix string
	keys         []string
}

// errAddress must not quote the address, which has the secret.
var errAddress = errors.New("write the bucket as https://KEY:SECRET@HOST/BUCKET, optionally with /FOLDER and ?region=NAME")

// New sends nothing. The first of keys encrypts, and any decrypts.
func New(address string, keys ...string) (*Bucket, error) {
	// Secrets often have a slash, which url.Parse would take for the path.
	scheme, rest, _ := strings.Cut(strings.TrimSpace(address), "://")
	at := strings.LastIndex(rest, "@")
	id, secret, _ := strings.Cut(rest[:max(at, 0)], ":")
	unescaped, _ := url.PathUnescape(secret) // "" if it is not escaped
	hasCredentials := id != "" && secret != ""
	isHTTP := scheme == "https" || scheme == "http"
	if !hasCredentials || !isHTTP {
		return nil, errAddress
	}
	u, err := url.Parse("//" + rest[at+1:])
	if err != nil || strings.Trim(u.Path, "/") == "" {
		return nil, errAddress
	}
	b := &Bucket{keys: keys}
	b.name, b.prefix, _ = strings.Cut(strings.Trim(u.Path, "/")+"/", "/")
	b.client, err = minio.New(u.Host, &minio.Options{Creds: credentials.NewStaticV4(id, cmp.Or(unescaped, secret), ""),
		Secure: scheme == "https", Region: u.Query().Get("region")})
	return b, err
}

func (b *Bucket) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the bucket %s: %w", b.name, err)
}

// Put stores what write writes, which is about size bytes, or any number for 0.
func (b *Bucket) Put(ctx context.Context, object string, size uint64, write func(context.Context, io.Writer) error) error {
	return pipe.Run(ctx, func(ctx context.Context, to io.Writer) error {
		plain, err := age.Encrypt(to, &backup.Keyring{Keys: b.keys})
		if err == nil {
			err = write(ctx, plain)
		}
		if err != nil {
			return err
		}
		return plain.Close()
	}, func(_ context.Context, from io.Reader) error { // the outer context lets the client abort its upload after write has failed
		return b.explain(b.upload(ctx, object, size, from))
	})
}

// upload sends a small object in one request. Without its size, the client would take three, and the memory of a part.
func (b *Bucket) upload(ctx context.Context, object string, size uint64, from io.Reader) error {
	var start bytes.Buffer
	read, err := io.CopyN(&start, from, minPartSize)
	if errors.Is(err, io.EOF) {
		_, err = b.client.PutObject(ctx, b.name, b.prefix+object, bytes.NewReader(start.Bytes()), read,
			minio.PutObjectOptions{SendContentMd5: true})
		return err
	}
	if err != nil {
		return err
	}
	// For Google's storage, the client sends one request, and refuses to sum what has no known size.
	_, err = b.client.PutObject(ctx, b.name, b.prefix+object, io.MultiReader(&start, from), -1, minio.PutObjectOptions{
		PartSize: max(size/maxParts, minPartSize), SendContentMd5: !s3utils.IsGoogleEndpoint(*b.client.EndpointURL())})
	return err
}

// ErrOtherKey means that none of the keys opens an object.
var ErrOtherKey = errors.New("give that key with -key-file")

// Get returns the key that has opened the object. It fails at the end if the object is cut off or changed.
func (b *Bucket) Get(ctx context.Context, object string, to io.Writer) (key string, _ error) {
	body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+object, minio.GetObjectOptions{})
	if err != nil {
		return "", b.explain(err)
	}
	defer body.Close()
	keys := &backup.Keyring{Keys: b.keys}
	plain, err := age.Decrypt(body, keys)
	if errors.As(err, new(*age.NoIdentityMatchError)) {
		return "", fmt.Errorf("another cluster key has encrypted %s; %w", object, ErrOtherKey)
	}
	if err != nil {
		return "", b.explain(err)
	}
	_, err = io.Copy(to, plain)
	return keys.Used, b.explain(err)
}

// List returns the objects whose names begin with start.
func (b *Bucket) List(ctx context.Context, start string) (objects []string, err error) {
	for o := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + start, Recursive: true}) {
		if o.Err != nil || len(objects) == maxObjects {
			return nil, b.explain(cmp.Or(o.Err, errors.New("it has too many backups; delete old ones")))
		}
		objects = append(objects, strings.TrimPrefix(o.Key, b.prefix))
	}
	return objects, ctx.Err()
}

// Remove deletes an object.
func (b *Bucket) Remove(ctx context.Context, object string) error {
	return b.explain(b.client.RemoveObject(ctx, b.name, b.prefix+object, minio.RemoveObjectOptions{}))
}
