# Apps for meshnode, from wildcard.caddy. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: blog
    script: # the command that listens on port 2368, like server.js or npm start
    env: { PORT: 2368 }
    hosts: [blog.example.com]
  - name: gitea
    script: # the command of the program behind /run/gitea.sock; make it listen on the port in PORT
    env: { PORT: 3000 }
    hosts: [git.example.com]
