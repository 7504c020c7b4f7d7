//go:build linux && !client

package bundle

import (
	"cmp"
	"context"
	"errors"

	"meshnode/store/spec"
)

// CopyNode returns a bundle with the files of upload and the Node.js of deployed, without unpacking either. It uses to.Built and to.Store.
func (s *ChunkStore) CopyNode(ctx context.Context, upload, deployed Name, to Source) (Result, error) {
	root, index, err := s.Open(upload)
	_, donor, donorErr := s.Open(deployed)
	if err := cmp.Or(err, donorErr); err != nil {
		return Result{}, err
	}
	var offset, size, end int64 // a folder's files follow each other
	for _, file := range donor.Files {
		offset += file.Size
		if file.Path != spec.ToolsFolder && !spec.Within(file.Path, spec.NodeFolder) {
			continue
		}
		index.Files, size, end = append(index.Files, file), size+file.Size, offset
		if file.Mode.IsRegular() {
			root.Files++
		}
	}
	if size == 0 {
		return Result{}, errors.New("the deployed release has no Node.js")
	}
	refs, err := s.sliceContents(ctx, donor.Data, end-size, end, to)
	index.Data, root.Bytes, root.Index, root.Built = append(index.Data, refs...), root.Bytes+size, nil, to.Built
	if err := cmp.Or(err, index.validateEntries(root)); err != nil {
		return Result{}, err
	}
	for i := range root.Native {
		root.Native[i].Node = "" // servers would compare it with their own version
	}
	name, err := to.storeIndexAndRoot(ctx, root, index)
	return Result{Name: name, Files: root.Files, Bytes: root.Bytes}, err
}

// sliceContents returns chunks with the bytes from begin to end. It stores new ones for those that are cut.
func (s *ChunkStore) sliceContents(ctx context.Context, refs []ChunkRef, begin, end int64, to Source) (out []ChunkRef, _ error) {
	for _, ref := range refs {
		size := int64(ref.Size)
		low, high := max(begin, 0), min(end, size)
		begin, end = begin-size, end-size
		if high-low == size {
			out = append(out, ref)
		} else if low < high {
			data, err := s.Get(ref.Name)
			if err != nil || len(data) != ref.Size {
				return nil, cmp.Or(err, errors.New("a chunk does not have the size in the index"))
			}
			part := Chunk{Name: NameOf(data[low:high]), Data: data[low:high]}
			if err := to.Store(ctx, []Chunk{part}); err != nil {
				return nil, err
			}
			out = append(out, ChunkRef{Name: part.Name, Size: len(part.Data)})
		}
	}
	return out, nil
}
