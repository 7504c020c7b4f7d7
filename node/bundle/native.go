package bundle

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/store/spec"
)

// Native is what machine code a package of npm has: such modules run where they were built for, and nowhere else.
type Native struct {
	Package   string   `json:"package"`
	Platforms []string `json:"platforms"` // Platforms are such as linux/amd64.
	// Node is the version of Node.js that they were installed with, where they are bound to its major number; empty where any will do.
	Node string `json:"node,omitempty"`
	// Own says that Package is the path of a program of the project itself, which no install would replace.
	Own bool `json:"own,omitempty"`
}

// maxNative is the largest number of packages that are looked at (count).
const maxNative = 256

// ofPlatform is the end of the name of a package that holds the machine code of another one for one platform: @img/sharp-linux-x64, @esbuild/darwin-arm64.
var ofPlatform = regexp.MustCompile(`[-/](linux|linuxmusl|darwin|win32|freebsd|openbsd|netbsd|android|sunos|wasm32)([-_].*)?$`)

// nativeIn finds the packages with modules of machine code. What cannot be read counts for nothing: the app says it when it loads it.
func nativeIn(f *folder, node string) []Native {
	byName := make(map[string]*Native)
	var names []string
	for _, one := range f.files {
		isModule := path.Ext(one.Path) == ".node"
		if !one.Mode.IsRegular() || !isModule && !f.isPlatformProgram(one) {
			continue
		}
		name := packageOf(one.Path)
		own := name == "." && !isModule
		if own {
			name = one.Path
		}
		platform, bound := platformOf(filepath.Join(f.dir, filepath.FromSlash(one.Path)))
		if platform == "" || byName[name] == nil && len(names) == maxNative || !strings.HasPrefix(platform, "linux/") && f.forOthers(one.Path) {
			continue
		}
		if byName[name] == nil {
			byName[name] = &Native{Package: name, Own: own}
			names = append(names, name)
		}
		n := byName[name]
		if !slices.Contains(n.Platforms, platform) {
			n.Platforms = append(n.Platforms, platform)
		}
		if bound && isModule {
			n.Node = node
		}
	}
	var out []Native
	for _, name := range names {
		out = append(out, *byName[name])
	}
	return out
}

// FindNative lists the packages with machine code that Pack would find in a folder. node is as in Source.
func FindNative(dir, node string) ([]Native, error) {
	f, err := list(dir, nil)
	if err != nil {
		return nil, err
	}
	return nativeIn(f, node), nil
}

// isPlatformProgram reports whether a file may be a program for one platform: the project's own, one in a package like
// @esbuild/darwin-arm64, or one that an install script may have fetched. Other packages bring the same helpers to every platform.
func (f *folder) isPlatformProgram(file File) bool {
	name := fullPackageOf(file.Path)
	if file.Mode&0o100 == 0 || name == "." || ofPlatform.MatchString(name) {
		return file.Mode&0o100 != 0 && !spec.Within(file.Path, spec.ToolsFolder)
	}
	text, _ := readSmall(filepath.Join(f.dir, file.Path[:strings.LastIndex(file.Path, "node_modules/")], "node_modules", name,
		"package.json"))
	var m struct {
		Scripts struct{ Preinstall, Install, Postinstall string }
	}
	return json.Unmarshal(text, &m) == nil && m.Scripts.Preinstall+m.Scripts.Install+m.Scripts.Postinstall != ""
}

// packageOf is the package of npm that a file belongs to, without its platform; "." for the app itself.
func packageOf(file string) string { return ofPlatform.ReplaceAllString(fullPackageOf(file), "") }

func fullPackageOf(file string) string {
	const modules = "node_modules/"
	i := strings.LastIndex(file, modules)
	if i < 0 {
		return "."
	}
	parts := strings.SplitN(file[i+len(modules):], "/", 3)
	name := parts[0]
	if strings.HasPrefix(name, "@") && len(parts) > 1 {
		name += "/" + parts[1]
	}
	return name
}

// platformOf tells for which platform a module was built, and whether it is bound to the version of Node.js: one that uses Node-API is not.
func platformOf(name string) (platform string, bound bool) {
	f, err := rights.Open(name)
	if err != nil {
		return "", false
	}
	defer f.Close()
	head := make([]byte, 20)
	if _, err := io.ReadFull(f, head); err != nil {
		return "", false
	}
	switch {
	case bytes.HasPrefix(head, []byte(elf.ELFMAG)):
		return "linux/" + machine(elf.Machine(binary.LittleEndian.Uint16(head[18:]))), !usesNodeAPI(f)
	case bytes.HasPrefix(head, []byte{0xcf, 0xfa, 0xed, 0xfe}), bytes.HasPrefix(head, []byte{0xca, 0xfe, 0xba, 0xbe}):
		return "darwin", false
	case bytes.HasPrefix(head, []byte("MZ")):
		return "windows", false
	}
	return "", false
}

// machine is a processor by the name that Go has for it.
func machine(m elf.Machine) string {
	switch m {
	case elf.EM_X86_64:
		return "amd64"
	case elf.EM_AARCH64:
		return "arm64"
	case elf.EM_ARM:
		return "arm"
	}
	return strings.ToLower(strings.TrimPrefix(m.String(), "EM_"))
}

func usesNodeAPI(f *os.File) bool {
	file, err := elf.NewFile(f)
	if err != nil {
		return true // nothing is known against it
	}
	symbols, err := file.DynamicSymbols()
	return err != nil || slices.ContainsFunc(symbols, func(s elf.Symbol) bool { return strings.HasPrefix(s.Name, "napi_") })
}

// maxUnfit is how many modules are named one by one (count).
const maxUnfit = 5

// Unfit names the modules that cannot run on a platform with a version of Node.js, which may be unknown. The app may do without: many are for one platform alone, or
// for the build.
func (r Root) Unfit(platform, node string) (out []string) {
	major, _, _ := strings.Cut(strings.TrimPrefix(node, "v"), ".")
	more := 0
	for _, n := range r.Native {
		with, _, _ := strings.Cut(strings.TrimPrefix(n.Node, "v"), ".")
		var text string
		switch {
		case n.Own && !slices.Contains(n.Platforms, platform):
			text = fmt.Sprintf("%s is a program for %s, and not for %s", n.Package, strings.Join(n.Platforms, ", "), platform)
		case !slices.Contains(n.Platforms, platform):
			text = fmt.Sprintf("%s was installed for %s, and not for %s", n.Package, strings.Join(n.Platforms, ", "), platform)
		case major != "" && with != "" && major != with:
			text = fmt.Sprintf("%s was installed for Node.js %s, and not for %s", n.Package, with, major)
		default:
			continue
		}
		if len(out) == maxUnfit {
			more++
			continue
		}
		out = append(out, text)
	}
	if more > 0 {
		out = append(out, fmt.Sprintf("and %d more", more))
	}
	return out
}

// forOthers reports whether a package says that it is for other platforms than Linux, such as fsevents. Where a package has one of its own for each platform, the others
// may be missing.
func (f *folder) forOthers(file string) bool {
	at := strings.LastIndex(file, "node_modules/")
	if at < 0 {
		return false
	}
	parts := strings.SplitN(file[at+len("node_modules/"):], "/", 3)
	name := parts[0]
	if strings.HasPrefix(name, "@") && len(parts) > 1 {
		name += "/" + parts[1]
	}
	if ofPlatform.MatchString(name) {
		return false
	}
	text, err := readSmall(filepath.Join(f.dir, filepath.FromSlash(file[:at]), "node_modules", filepath.FromSlash(name), "package.json"))
	var m struct {
		OS []string `json:"os"`
	}
	return err == nil && json.Unmarshal(text, &m) == nil && len(m.OS) > 0 && !slices.Contains(m.OS, "linux") && !strings.HasPrefix(m.OS[0], "!")
}

// OwnNode is where the package "node" of npm puts a project's own Node.js.
const OwnNode = "node_modules/.bin/node"

func (f *folder) findNodes() (paths []string) {
	for _, file := range f.files {
		if strings.HasSuffix("/"+file.Path, "/"+OwnNode) && strings.Count(file.Path, "node_modules") == 1 && len(paths) < maxNative {
			paths = append(paths, file.Path)
		}
	}
	return paths
}

func (f *folder) findLoaders() (paths []string) {
	for _, file := range f.files {
		if base := path.Base(file.Path); (base == ".pnp.cjs" || base == ".pnp.loader.mjs") && len(paths) < maxNative {
			paths = append(paths, file.Path)
		}
	}
	return paths
}
