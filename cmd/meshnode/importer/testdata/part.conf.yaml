# Apps for meshnode, from part.conf. Fill in each empty script, then run: meshnode validate meshnode.yaml
# Paths are relative to this file unless cwd is set. instances: max runs one worker per CPU core.
# Open to everybody until you replace the restriction at part.conf:11 (if).
apps:
  - name: wiki
    script: # the command of the container wiki (CMD in its Dockerfile), like server.js or npm start
    env: { PORT: 3000 }
    paths: [/wiki]
    redirects:
      /wiki: /wiki/
    locations:
      "=/wiki/login": { deny: [all] } # closed because auth_request cannot be imported; add your own access rules
