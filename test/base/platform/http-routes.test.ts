import http from 'node:http'
import https from 'node:https'
import { connect } from 'node:net'
import { afterEach, expect, it, vi } from 'vitest'
import { httpRequest } from '../../../src/client/http-request.ts'
import { HttpRoutes } from '../../../src/base/platform/http-routes.ts'
import { findProxy } from '../../../src/base/platform/proxy-agents.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { listenForTest } from '../../support/server/listening.ts'

const { cert, key } = makeCertificate(temporaryFolder())

afterEach(() => void vi.unstubAllEnvs())

it.each([
  ['', 'http://proxy.test:3128'],
  ['orp.test', 'http://proxy.test:3128'],
  ['s3.corp.test:1', 'http://proxy.test:3128'],
  ['s3.corp.test:9000', undefined],
  ['a.test, corp.test', undefined],
  ['.corp.test', undefined],
  ['*', undefined],
])('with no_proxy=%s the proxy is %s', (exceptions, expected) => {
  vi.stubEnv('HTTPS_PROXY', 'proxy.test:3128')
  vi.stubEnv('no_proxy', exceptions)
  expect(findProxy(new URL('https://s3.corp.test:9000'))).toBe(expected)
  expect(findProxy(new URL('http://s3.corp.test:9000'))).toBeUndefined()
})

/** Sends two requests to a server with TLS. The proxy has the password `p@ss`, and its URL begins with `start`. */
async function throughProxy(
  start: string,
  ca = cert,
): Promise<{ tunnels: number; notes: string[] }> {
  const seen = { tunnels: 0, notes: [] as string[] }
  const port = await listenForTest(
    https.createServer({ cert, key }, (_, response) => response.end('ok')),
  )
  const proxy: http.Server = start.startsWith('https')
    ? https.createServer({ cert, key })
    : http.createServer()
  proxy.on('connect', ({ headers }, socket) => {
    socket.on('error', () => undefined)
    if (headers['proxy-authorization'] !== `Basic ${btoa('me:p@ss')}`)
      return void socket.end('HTTP/1.1 407 No\r\n\r\n')
    seen.tunnels++
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    socket.pipe(connect(port, '127.0.0.1').on('error', () => undefined)).pipe(socket)
  })
  vi.stubEnv('https_proxy', `${start}@127.0.0.1:${await listenForTest(proxy)}`)
  const routes = new HttpRoutes({ authorities: () => ca, onNote: (text) => seen.notes.push(text) })
  for (const path of ['a', 'b']) {
    const request = { url: new URL(`https://127.0.0.1:${port}/${path}`), headers: {} }
    expect((await httpRequest([request], { routes, retryTimeoutMs: 0 })).body).toBe('ok')
  }
  return seen
}

it.each(['http', 'https'])('shares a tunnel through a proxy with %s', async (scheme) => {
  expect(await throughProxy(`${scheme}://me:p%40ss`)).toEqual({ tunnels: 1, notes: [] })
})

it.each(['http', 'socks5'])('notes once that it does without a proxy with %s', async (scheme) => {
  const { notes } = await throughProxy(`${scheme}://me:s3cret`)
  expect(notes).toEqual([expect.stringContaining('is reached directly')])
  expect(notes.join()).not.toContain('s3cret')
})

it.each([
  ['p%40ss', /certificate.* \(through the proxy http:\/\/127.0.0.1:\d+\)$/],
  ['wrong', /status 407 \(through the proxy http:\/\/127.0.0.1:\d+\)$/],
])('names the proxy if both ways fail (%#)', async (password, message) => {
  const other = makeCertificate(temporaryFolder()).cert
  await expect(throughProxy(`http://me:${password}`, other)).rejects.toThrow(message)
})
