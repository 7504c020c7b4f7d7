# Apps for meshnode, from debian.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: app
    root: /var/www/html
    paths: [/]
    compress: true
  - name: wiki
    script: # the command that listens on port 3005, like server.js or npm start
    env: { PORT: 3005 }
    hosts: [wiki.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    allow: [10.0.0.0/8, 127.0.0.1]
    compress: true
  - name: example
    script: # the command that listens on port 3006, like server.js or npm start
    env: { PORT: 3006 }
    hosts: [www.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    compress: true
    redirects:
      /wiki/*: http://wiki.example.org/
