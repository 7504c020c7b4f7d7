# Apps for meshnode, from tenants.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: erp
    script: # the command that listens on port 8069, like server.js or npm start
    env: { PORT: 8069 }
    hosts: [erp.example.org, acme.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    response_timeout: 720s
    compress: true
    locations:
      /web/database/manager*: { deny: [all] }
  - name: erpchat
    script: # the command that listens on port 8072, like server.js or npm start
    env: { PORT: 8072 }
    hosts: [erp.example.org, acme.example.org]
    paths: [/longpolling*]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    response_timeout: 720s
    compress: true
