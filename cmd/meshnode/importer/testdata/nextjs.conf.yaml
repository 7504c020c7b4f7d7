# Apps for meshnode, from nextjs.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
apps:
  - name: nextjs
    script: # the command that listens on port 3000, like server.js or npm start
    env: { PORT: 3000 }
    hosts: [app.example.com]
    tls: off # plain HTTP, as before; without this line the cluster gets a certificate
    compress: true
    locations:
      /_next/static*: { headers: { Cache-Control: "public, max-age=31536000, immutable" } }
