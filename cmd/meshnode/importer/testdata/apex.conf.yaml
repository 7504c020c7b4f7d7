# Apps for meshnode, from apex.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: example
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [example.com, www.example.com, status.example.com]
    redirects:
      www.example.com/*: https://example.com/*
      status.example.com/*: { to: https://status.example.net/, code: 302 }
  - name: api
    script: # the command that listens on port 3100, like server.js or npm start
    env: { PORT: 3100 }
    hosts: [status.example.com]
    paths: [/api*]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
