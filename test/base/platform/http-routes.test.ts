import dns from 'node:dns'
import http from 'node:http'
import https from 'node:https'
import { connect } from 'node:net'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { httpRequest } from '../../../src/kafka/client/http-request.ts'
import { HttpRoutes } from '../../../src/base/platform/http-routes.ts'
import { findProxy } from '../../../src/base/platform/proxy-agents.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { listenForTest } from '../../support/server/listening.ts'

const { cert, key } = makeCertificate(temporaryDir())

/** The names that were looked up, as for a connection without the proxy. None is found. */
let lookups: string[]

beforeEach(() => {
  lookups = []
  const { lookup } = dns
  vi.spyOn(dns, 'lookup').mockImplementation((name: string, ...rest: unknown[]) => {
    if (name === '127.0.0.1') return Reflect.apply(lookup, dns, [name, ...rest]) as unknown
    lookups.push(name)
    return process.nextTick(rest.at(-1) as () => void, new Error('no such name'))
  })
})

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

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

it.each(['127.0.0.1', 'localhost', '[::1]'])('%s has no proxy', (host) => {
  vi.stubEnv('http_proxy', 'proxy.test:3128')
  vi.stubEnv('no_proxy', 'other.test')
  expect(findProxy(new URL(`http://${host}:8081`))).toBeUndefined()
})

/**
 * Sends two requests to a server with TLS, and returns the number of tunnels. The proxy has the password `p@ss`, and its URL begins
 * with `start`. Only the proxy knows the server's name.
 */
async function throughProxy(start: string, ca = cert): Promise<number> {
  let tunnels = 0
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
    tunnels++
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    socket.pipe(connect(port, '127.0.0.1').on('error', () => undefined)).pipe(socket)
  })
  vi.stubEnv('https_proxy', `${start}@127.0.0.1:${await listenForTest(proxy)}`)
  const routes = new HttpRoutes({ authorities: () => ca })
  for (const path of ['a', 'b']) {
    const request = { url: new URL(`https://server.test:${port}/${path}`), headers: {} }
    expect((await httpRequest([request], { routes, retryTimeoutMs: 0 })).body).toBe('ok')
  }
  return tunnels
}

it.each(['http', 'https'])('shares a tunnel through a proxy with %s', async (scheme) => {
  expect(await throughProxy(`${scheme}://me:p%40ss`)).toBe(1)
})

it.each([
  ['http://me:p%40ss', /certificate.* \(through the proxy http:\/\/127.0.0.1:\d+\)/],
  ['http://me:wrong', /status 407 \(through the proxy http:\/\/127.0.0.1:\d+\)/],
  ['socks5://me:wrong', /^the proxy socks5:\/\/127.0.0.1:\d+ is not a valid/],
])('fails at the proxy %s, and sends nothing around it', async (start, problem) => {
  const other = makeCertificate(temporaryDir()).cert
  const message = await throughProxy(start, other).catch((error: Error) => error.message)
  expect(message).toMatch(problem)
  expect(message).toMatch(/add server.test to no_proxy$/)
  expect(lookups).toEqual([])
})

it.each([403, 407, 502])('names a proxy that responds with status %i', async (status) => {
  const proxy = http.createServer((_, response) => response.writeHead(status).end('<html>'))
  vi.stubEnv('http_proxy', `127.0.0.1:${await listenForTest(proxy)}`)
  const request = { url: new URL('http://server.test/'), headers: {} }
  await expect(
    httpRequest([request], { routes: new HttpRoutes(), retryTimeoutMs: 0 }),
  ).rejects.toThrow(
    new RegExp(`^the proxy http://127.0.0.1:\\d+ has responded with status ${status}.*no_proxy$`),
  )
  expect(lookups).toEqual([])
})
