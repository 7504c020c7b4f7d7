package shellline

import "testing"

func TestInstallInAnotherFolderDoesNotReplaceTheProjects(t *testing.T) {
	for command, want := range map[string]bool{
		"npm ci && npm run build": true, " CI=true pnpm i --frozen-lockfile; make": true, "yarn install": true,
		"rm -rf dist && npm ci --legacy-peer-deps && make": true,
		"cd client && npm ci && npm run build":             false, "npm ci --prefix=client && make": false, "npm run build": false,
		"pnpm install --filter=web && make": false, "npm i -g && make": false, "npm install left-pad": false,
	} {
		if got := InstallsOwnFolder(command); got != want {
			t.Errorf("%q: %v", command, got)
		}
	}
}

func TestOnlyInstallsLoseNodeEnv(t *testing.T) {
	for line, want := range map[string]string{
		"npm ci && npm run build":            "NODE_ENV= npm ci && npm run build",
		"make; (cd a && yarn install); make": "make; (cd a && NODE_ENV= yarn install); make",
		"npm ci&&CI=1 npx pnpm i&&make":      "NODE_ENV= npm ci&&NODE_ENV= CI=1 npx pnpm i&&make",
		"if npm i; then make; fi":            "if NODE_ENV= npm i; then make; fi",
		"npm run build":                      "npm run build",
	} {
		if got := ClearNodeEnvOfInstalls(line); got != want {
			t.Errorf("%q: %q", line, got)
		}
	}
}
