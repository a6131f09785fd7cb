/**
 * Helps an HTTP endpoint without authentication to recognize requests from web pages, which a
 * browser can send to loopback too.
 */
import type { IncomingMessage } from 'node:http'

/**
 * Whether a request comes from a web page. Browsers add one of these headers to every request that
 * a page can make to another site.
 */
export function hasPageHeaders({ headers }: IncomingMessage): boolean {
  const isUserInitiated = (headers['sec-fetch-site'] ?? 'none') === 'none'
  return headers.origin !== undefined || headers.referer !== undefined || !isUserInitiated
}

/**
 * Returns the name in the Host header, without the port. In a DNS rebinding attack, where a page's
 * own name resolves to loopback, this is the page's name.
 */
export function requestedHost({ headers }: IncomingMessage): string {
  return (headers.host ?? '')
    .replace(/:\d+$/, '')
    .replace(/^\[(.*)\]$/, '$1')
    .toLowerCase()
}
