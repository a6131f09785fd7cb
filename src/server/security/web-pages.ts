/** How an HTTP endpoint without users tells the requests of web pages, which can reach loopback too. */
import type { IncomingMessage } from 'node:http'

/** Browsers add one of these headers to every request that a page can make to another site. */
export function hasPageHeaders({ headers }: IncomingMessage): boolean {
  const isTyped = (headers['sec-fetch-site'] ?? 'none') === 'none'
  return headers.origin !== undefined || headers.referer !== undefined || !isTyped
}

/** A page whose own name was made to resolve to loopback has that name here. */
export function requestedHost({ headers }: IncomingMessage): string {
  return (headers.host ?? '')
    .replace(/:\d+$/, '')
    .replace(/^\[(.*)\]$/, '$1')
    .toLowerCase()
}
