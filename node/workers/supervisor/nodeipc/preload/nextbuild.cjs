'use strict';
// What the manifests of a Next.js build say about a path.
const fs = require('fs');
const path = require('path');

const everyPath = /^/;

function readManifest(folder, name) {
  const file = path.join(folder, name);
  return fs.existsSync(file) ? JSON.parse(fs.readFileSync(file, 'utf8')) : undefined;
}

// listMiddleware leaves out the matchers' conditions, so a path that some visitors get past it counts as matched.
function listMiddleware(folder) {
  const onEdge = Object.values(readManifest(folder, 'server/middleware-manifest.json').middleware);
  const onNode = readManifest(folder, 'server/functions-config-manifest.json')?.functions['/_middleware'];
  return [...onEdge, ...(onNode ? [onNode] : [])].flatMap(({ matchers, runtime = 'nodejs' }) => {
    const isKnown = matchers && ['nodejs', 'edge'].includes(runtime);
    return isKnown ? matchers.map(({ regexp }) => new RegExp(regexp, 'i')) : [everyPath];
  });
}

// The host and the query are part of the node's key.
const isConditional = ({ has = [], missing = [] }) => [...has, ...missing].some(({ type }) => type !== 'host' && type !== 'query');
const toRegExp = ({ regex }) => new RegExp(regex, 'i');

function readRoutes(folder) {
  const { basePath = '', i18n, redirects, headers, rewrites } = readManifest(folder, 'routes-manifest.json');
  const allRewrites = Object.values(Array.isArray(rewrites) ? { rewrites } : rewrites).flat();
  // A rewrite may lead to the source of another one.
  const chained = allRewrites.some(isConditional) ? allRewrites : [];
  const personal = [...listMiddleware(folder), ...[...redirects, ...headers].filter(isConditional).map(toRegExp), ...chained.map(toRegExp)];
  const pages = Object.entries(readManifest(folder, 'server/pages-manifest.json') || {});
  const plainPages = new Set(pages.filter(([, file]) => file.endsWith('.html')).map(([page]) => page));
  const ownCaching = headers.filter((rule) => rule.headers.some(({ key }) => key.toLowerCase() === 'cache-control')).map(toRegExp);
  return { basePath, i18n, personal, plainPages, ownCaching, earlyRewrites: (rewrites.beforeFiles || []).map(toRegExp) };
}

// listForms returns the paths, without the base path, under which Next.js may look at a request.
function listForms(urlPath, { i18n }) {
  const data = /^\/_next\/data\/[^/]+(\/.*)\.json$/.exec(urlPath);
  let forms = data ? [urlPath, data[1], data[1].replace(/\/index$/, '/')] : [urlPath];
  forms = forms.flatMap((form) => [form, decodeURIComponent(form)]);
  forms = forms.flatMap((form) => [form, form.replace(/\/$/, '')]);
  return forms.flatMap((form) => [form, ...(i18n?.locales || []).map((locale) => `/${locale}${form}`)]);
}

class Build {
  constructor(folder) {
    this.folder = folder;
    this.routes = undefined;
    this.prerendered = undefined;
  }

  // describe returns null if a path may lead elsewhere, or get other headers, for some visitors. It also does for whatever it cannot read.
  describe(urlPath) {
    try {
      return this.describeKnown(urlPath);
    } catch {
      return null;
    }
  }

  describeKnown(urlPath) {
    if (this.routes === undefined) {
      this.routes = null; // if it cannot be read, that is not tried for each request
      this.routes = readRoutes(this.folder);
    }
    const { basePath, i18n, personal, plainPages, ownCaching, earlyRewrites } = this.routes;
    if (!urlPath.startsWith(basePath)) return null;
    const page = urlPath.slice(basePath.length) || '/';
    const isNormal = new URL(page, 'http://localhost').pathname === page && !page.includes('//');
    if (!isNormal || /\.(rsc|segments)\b/.test(page)) return null;
    const forms = listForms(page, this.routes);
    if (i18n && forms.includes('/')) return null; // it redirects by the visitor's language
    const matchesAny = (patterns) => patterns.some((pattern) => forms.some((form) => pattern.test(basePath + form || '/')));
    if (matchesAny(personal)) return null;
    const isPlainPage = plainPages.has(page.replace(/(.)\/$/, '$1')) && !matchesAny(earlyRewrites);
    return { forms, isImage: /^\/_next\/image\/?$/.test(page), isPlainPage, hasOwnCaching: matchesAny(ownCaching) };
  }

  // readPrerendered keeps little of a manifest that may have megabytes.
  readPrerendered() {
    if (this.prerendered) return this.prerendered;
    const { routes = {}, dynamicRoutes, preview } = readManifest(this.folder, 'prerender-manifest.json') || {};
    const closed = Object.keys(routes).filter((page) => dynamicRoutes[routes[page].srcRoute]?.fallback === false);
    const secret = (readManifest(this.folder, 'server/preview-props.json') || preview)?.previewModeId;
    this.prerendered = { closed: new Set(closed), secret, basePath: readManifest(this.folder, 'routes-manifest.json')?.basePath || '' };
    return this.prerendered;
  }

  // isClosed reports whether a page belongs to a route that has only the pages of the build.
  isClosed(page) {
    return this.readPrerendered().closed.has(page);
  }

  toURL(page) {
    return this.readPrerendered().basePath + page.split('/').map(encodeURIComponent).join('/');
  }

  readSecret() {
    return this.readPrerendered().secret;
  }

  // isOnDemand reports whether a request is one like that of res.revalidate, which carries the build's secret.
  isOnDemand(headers) {
    const given = headers['x-prerender-revalidate'];
    return Boolean(given) && given === this.readSecret();
  }
}

module.exports = { openBuild: (folder) => new Build(folder) };
