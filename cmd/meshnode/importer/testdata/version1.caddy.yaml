# Apps for meshnode, from version1.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: old
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [old.example.com]
    compress: true
  - name: api
    script: # the command that listens on port 4000, like server.js or npm start
    env: { PORT: 4000 }
    hosts: [old.example.com]
    paths: [/api*]
    strip_path: true
    compress: true
