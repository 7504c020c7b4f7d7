package bundle

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/node/portable/text/packagejson"
	"meshnode/store/spec"
)

// NativePackage describes an npm package with native code, which runs only on the platforms it was built for.
type NativePackage struct {
	Package   string   `json:"package"`
	Platforms []string `json:"platforms"` // e.g. linux/amd64
	// Node is the Node.js version used at install time if the code is tied to that major version, and empty otherwise.
	Node string `json:"node,omitempty"`
	// InProject means that Package is the path of one of the project's own executables, which a reinstall would not replace.
	InProject bool `json:"own,omitempty"`
}

const maxResults = 256

// platformSuffix matches the suffix of per-platform binary packages such as @img/sharp-linux-x64 and @esbuild/darwin-arm64.
var platformSuffix = regexp.MustCompile(`[-/](linux|linuxmusl|darwin|win32|freebsd|openbsd|netbsd|android|sunos|wasm32)([-_].*)?$`)

// findNativePackages skips unreadable files; the app reports the error when it loads them.
func findNativePackages(f *fileList, node string) []NativePackage {
	byName := make(map[string]*NativePackage)
	var names []string
	for _, file := range f.files {
		isModule := path.Ext(file.Path) == ".node"
		if !file.Mode.IsRegular() || (!isModule && !f.isPlatformProgram(file)) {
			continue
		}
		name := basePackageName(file.Path)
		inProject := name == "." && !isModule
		if inProject {
			name = file.Path
		}
		platform, versionTied := detectPlatform(filepath.Join(f.dir, filepath.FromSlash(file.Path)))
		if platform == "" || (byName[name] == nil && len(names) == maxResults) ||
			(!strings.HasPrefix(platform, "linux/") && f.isNonLinuxPackage(file.Path)) {
			continue
		}
		if byName[name] == nil {
			byName[name] = &NativePackage{Package: name, InProject: inProject}
			names = append(names, name)
		}
		n := byName[name]
		if !slices.Contains(n.Platforms, platform) {
			n.Platforms = append(n.Platforms, platform)
		}
		if versionTied && isModule {
			n.Node = node
		}
	}
	var out []NativePackage
	for _, name := range names {
		out = append(out, *byName[name])
	}
	return out
}

// FindNative lists the native packages that Pack would find in dir. node is the Node.js version that installed them.
func FindNative(dir, node string) ([]NativePackage, error) {
	f, err := listFiles(dir, nil, nil)
	if err != nil {
		return nil, err
	}
	return findNativePackages(f, node), nil
}

// isPlatformProgram reports whether file may be a platform-specific executable: part of the project, of a package like
// @esbuild/darwin-arm64, or downloaded by an install script. Other packages ship the same helpers to every platform.
func (f *fileList) isPlatformProgram(file File) bool {
	name := packageName(file.Path)
	if file.Mode&0o100 == 0 || name == "." || platformSuffix.MatchString(name) {
		return file.Mode&0o100 != 0 && !spec.Within(file.Path, spec.ToolsFolder)
	}
	text, _ := readSmall(filepath.Join(f.dir, file.Path[:strings.LastIndex(file.Path, "node_modules/")], "node_modules", name,
		"package.json"))
	var m struct {
		Scripts struct{ Preinstall, Install, Postinstall string }
	}
	return packagejson.Decode(text, &m) == nil && m.Scripts.Preinstall+m.Scripts.Install+m.Scripts.Postinstall != ""
}

// basePackageName returns the npm package that contains file, without a platform suffix, or "." for the app's own files.
func basePackageName(file string) string {
	return platformSuffix.ReplaceAllString(packageName(file), "")
}

func packageName(file string) string {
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

// detectPlatform recognizes ELF, Mach-O and PE files by magic number. Modules without Node-API are tied to a Node.js version.
func detectPlatform(name string) (platform string, versionTied bool) {
	f, err := rights.Open(name)
	if err != nil {
		return "", false
	}
	defer f.Close()
	header := make([]byte, 20)
	if _, err := io.ReadFull(f, header); err != nil {
		return "", false
	}
	switch {
	case bytes.HasPrefix(header, []byte(elf.ELFMAG)):
		return "linux/" + elfMachineToGOARCH(elf.Machine(binary.LittleEndian.Uint16(header[18:]))), !usesNodeAPI(f)
	case bytes.HasPrefix(header, []byte{0xcf, 0xfa, 0xed, 0xfe}), bytes.HasPrefix(header, []byte{0xca, 0xfe, 0xba, 0xbe}):
		return "darwin", false
	case bytes.HasPrefix(header, []byte("MZ")):
		return "windows", false
	}
	return "", false
}

func elfMachineToGOARCH(m elf.Machine) string {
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
		return true // assume compatibility when unknown
	}
	symbols, err := file.DynamicSymbols()
	return err != nil || slices.ContainsFunc(symbols, func(s elf.Symbol) bool { return strings.HasPrefix(s.Name, "napi_") })
}

const maxListedModules = 5

// IncompatibleModules describes the modules that cannot run on platform with Node.js version node ("" if unknown). The app may still work,
// since many modules are needed only on one platform or at build time.
func (r Root) IncompatibleModules(platform, node string) (out []string) {
	major, _, _ := strings.Cut(strings.TrimPrefix(node, "v"), ".")
	omitted := 0
	for _, n := range r.Native {
		builtFor, _, _ := strings.Cut(strings.TrimPrefix(n.Node, "v"), ".")
		var text string
		switch {
		case n.InProject && !slices.Contains(n.Platforms, platform):
			text = fmt.Sprintf("%s is a program for %s, and not for %s", n.Package, strings.Join(n.Platforms, ", "), platform)
		case !slices.Contains(n.Platforms, platform):
			text = fmt.Sprintf("%s was installed for %s, and not for %s", n.Package, strings.Join(n.Platforms, ", "), platform)
		case major != "" && builtFor != "" && major != builtFor:
			text = fmt.Sprintf("%s was installed for Node.js %s, and not for %s", n.Package, builtFor, major)
		default:
			continue
		}
		if len(out) == maxListedModules {
			omitted++
			continue
		}
		out = append(out, text)
	}
	if omitted > 0 {
		out = append(out, fmt.Sprintf("and %d more", omitted))
	}
	return out
}

// isNonLinuxPackage reports whether file's package declares that it does not support Linux, as fsevents does. Per-platform binary packages
// do not count, because their Linux counterpart may be missing.
func (f *fileList) isNonLinuxPackage(file string) bool {
	i := strings.LastIndex(file, "node_modules/")
	if i < 0 {
		return false
	}
	parts := strings.SplitN(file[i+len("node_modules/"):], "/", 3)
	name := parts[0]
	if strings.HasPrefix(name, "@") && len(parts) > 1 {
		name += "/" + parts[1]
	}
	if platformSuffix.MatchString(name) {
		return false
	}
	text, err := readSmall(filepath.Join(f.dir, filepath.FromSlash(file[:i]), "node_modules", filepath.FromSlash(name), "package.json"))
	var m struct {
		OS []string `json:"os"`
	}
	return err == nil &&
		packagejson.Decode(text, &m) == nil &&
		len(m.OS) > 0 &&
		!slices.Contains(m.OS, "linux") &&
		!strings.HasPrefix(m.OS[0], "!")
}

// ProjectNodePath is where the npm package "node" installs a project's own Node.js.
const ProjectNodePath = "node_modules/.bin/node"

func (f *fileList) nodePaths() (paths []string) {
	for _, file := range f.files {
		if strings.HasSuffix("/"+file.Path, "/"+ProjectNodePath) && strings.Count(file.Path, "node_modules") == 1 &&
			len(paths) < maxResults {
			paths = append(paths, file.Path)
		}
	}
	return paths
}

func (f *fileList) findPnPLoaders() (paths []string) {
	for _, file := range f.files {
		if base := path.Base(file.Path); (base == ".pnp.cjs" || base == ".pnp.loader.mjs") && len(paths) < maxResults {
			paths = append(paths, file.Path)
		}
	}
	return paths
}
