# A job of GitHub Actions that deploys an app from CI; in your repository it is .github/workflows/deploy.yaml. The secret MESHNODE_CERTIFICATE is
# the text that this prints on one of the servers: meshnode operator create -role admin -ttl 2160h -out - ci
# Name your own servers, and the place where you keep the package.
name: deploy
on:
  push:
    branches: [main]
concurrency: deploy # one after the other
jobs:
  deploy:
    runs-on: ubuntu-latest
    env:
      MESHNODE_CONTEXT: prod
    steps:
      - uses: actions/checkout@v4
      - name: Install meshnode
        run: |
          curl -fsSL -o /tmp/meshnode.deb https://packages.example.com/meshnode.deb
          sudo apt-get install -y /tmp/meshnode.deb
      # Modules of machine code must be installed on the platform, and with the Node.js, that the servers have.
      - run: npm ci --omit=dev
      # The job fails where the release is refused, and the former one goes on.
      - name: Bring the files to the servers, and replace the workers
        env:
          CERTIFICATE: ${{ secrets.MESHNODE_CERTIFICATE }}
        run: |
          printenv CERTIFICATE | meshnode context add prod web-1.example.com web-2.example.com -cert -
          meshnode deploy
