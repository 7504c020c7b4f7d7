# Apps for meshnode, from kernels.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: lab
    script: # the command that listens on port 8888, like server.js or npm start
    env: { PORT: 8888 }
    hosts: [lab.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    locations:
      /user: { deny: [all] } # closed because auth_request cannot be imported; add your own access rules
      "=/check": { deny: [all] }
