module.exports = {
  output: process.env.OUTPUT,
  turbopack: { root: __dirname },
  experimental: { useCache: true },
  headers: async () => [
    { source: '/:path*', headers: [{ key: 'X-Frame-Options', value: 'DENY' }] },
    { source: '/docs/:id', headers: [{ key: 'Cache-Control', value: 's-maxage=86400' }] },
  ],
  redirects: async () => [{ source: '/offer', has: [{ type: 'cookie', key: 'session' }], destination: '/members', permanent: false }],
};
