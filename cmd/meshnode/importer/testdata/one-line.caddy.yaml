# Apps for meshnode, from one-line.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: example
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [example.com]
