# Apps for meshnode, from uploads.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: photos
    script: # the command that listens on port 1337, like server.js or npm start
    env: { PORT: 1337 }
    hosts: [photos.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    max_body: 2M
    compress: true
    locations:
      /upload*: { max_body: 500M, response_timeout: 600s }
