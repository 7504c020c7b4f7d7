# Apps for meshnode, from www.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: example
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [www.example.org, example.org, example.com, www.example.com]
    headers: { Strict-Transport-Security: "max-age=31536000; includeSubDomains" }
    redirects:
      example.org/*: https://www.example.org/*
      example.com/*: https://www.example.org/*
      www.example.com/*: https://www.example.org/*
  - name: api
    script: # the command that listens on port 3001, like server.js or npm start
    env: { PORT: 3001 }
    hosts: [www.example.org]
    paths: [/api]
    headers: { Strict-Transport-Security: "max-age=31536000; includeSubDomains" }
    redirects:
      /api: /api/
