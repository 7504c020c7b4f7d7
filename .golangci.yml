# .ci/lint/run says for which lines each linter holds. The enabled ones find faults in lines that are newer than the first release.
version: "2"
linters:
  default: none
  enable:
    - bidichk # text that reads otherwise than it compiles
    - bodyclose
    - copyloopvar
    - durationcheck
    - errcheck
    - errchkjson
    - errorlint # errors are compared and taken apart through their wrappers
    - fatcontext
    - govet
    - ineffassign
    - makezero
    - nilerr
    - nilnesserr
    - staticcheck
    - unused
    - wastedassign
  settings:
    staticcheck:
      checks: ["SA*"] # faults; the others are taste
    lll: { line-length: 140, tab-width: 4 }
    interfacebloat: { max: 6 }
    revive:
      rules:
        - { name: argument-limit, arguments: [5] }
        - { name: file-length-limit, arguments: [{ max: 400 }] }
        - { name: function-length, arguments: [0, 58] } # lines between the braces
        - { name: exported, arguments: [disableStutteringCheck] }
  exclusions:
    presets: [std-error-handling] # Close and printing
    rules:
      - { path: _test\.go$, linters: [bodyclose] } # a test ends its connections, and reads answers from ones of its own
      # A test has its table of cases in it, so its file may have 600 lines and its function 100.
      - { path: _test\.go$, text: "file length is ([45][0-9][0-9]|600) lines" }
      - { path: _test\.go$, text: "lines per function exceeded; max 58 but got ([5-8][0-9]|9[0-8])$" }
      - { text: "exported const", source: '^\t' } # in a group, one comment may describe several
      - { text: "^exported: comment on exported (const Self|type Speeds)", linters: [revive] } # they begin with the name and a mark
      # These variables are constants in all but name, or belong to tests.
      - { path: _test\.go$|^e2e/, linters: [gochecknoglobals] }
      - { path: ^node/portable/api/findings/(apps|databases|requests|servers)\.go$, linters: [gochecknoglobals] }
      - { path: /metrics\.go$|^node/portable/api/operations\.go$, linters: [gochecknoglobals], source: '= [^(]+{|bridgeOnce' }
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
  uniq-by-line: false
output:
  show-stats: false
  formats:
    text: { print-issued-lines: false, colors: false }
