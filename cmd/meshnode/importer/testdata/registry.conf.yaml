# Apps for meshnode, from registry.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: v2
    script: # the command that listens on port 5000, like server.js or npm start
    env: { PORT: 5000 }
    hosts: [registry.example.org]
    paths: [/v2]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    deny: [all] # closed because limit_except cannot be imported; add your own access rules
    response_timeout: 900s
    redirects:
      /v2: /v2/
