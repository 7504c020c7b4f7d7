# Apps for meshnode, from nuxt.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: nuxt
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [nuxt.example.org]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    compress: true
  - name: nuxt-2
    root: /srv/nuxt/.output/public/_nuxt
    hosts: [nuxt.example.org]
    paths: [/_nuxt]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    strip_path: true
    headers: { Cache-Control: "max-age=31536000, public, immutable" }
    compress: true
