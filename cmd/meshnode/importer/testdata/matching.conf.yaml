# Apps for meshnode, from matching.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: site
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [site.test, "*.site.test"]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
  - name: api
    script: # the command that listens on port 3003, like server.js or npm start
    env: { PORT: 3003 }
    hosts: [site.test, "*.site.test"]
    paths: [/api*]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
  - name: img
    script: # the command that listens on port 3002, like server.js or npm start
    env: { PORT: 3002 }
    hosts: [site.test, "*.site.test"]
    paths: [/img*]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
  - name: health
    script: # the command that listens on port 3001, like server.js or npm start
    env: { PORT: 3001 }
    hosts: [site.test, "*.site.test"]
    paths: ["=/health"]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
