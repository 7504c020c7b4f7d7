# Apps for meshnode, from multi-domain.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: one
    script: # the command that listens on port 3001, like server.js or npm start
    env: { PORT: 3001 }
    hosts: [one.example.com, "*.one.example.com"]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    max_body: 8M
  - name: two
    script: # the command that listens on port 3002, like server.js or npm start
    env: { PORT: 3002 }
    hosts: [two.example.com]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    max_body: 8M
  - name: one-2
    script: # the command that listens on port 3001, like server.js or npm start
    env: { PORT: 3004 } # 3001 is the port of one
    hosts: [two.example.com]
    paths: [/shared]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    max_body: 8M
    redirects:
      /shared: /shared/
  - name: users
    script: # the command that listens on port 3003, like server.js or npm start
    env: { PORT: 3003 }
    hosts: ["*.users.example.com", three.example.com, "*.three.example.com"]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
