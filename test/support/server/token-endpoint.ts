import { createServer, type Server } from 'node:http'
import { text } from 'node:stream/consumers'

export interface TokenEndpoint {
  /** Not listening yet. */
  readonly server: Server
  /** The bodies of the requests so far. */
  readonly requests: readonly string[]
}

/**
 * An endpoint of OAuth for one client. Its tokens have no signature, and so Kafka's default validator takes them.
 * @param busyCount so many requests get the status 503 first
 */
export function tokenEndpoint(id: string, secret: string, busyCount = 0): TokenEndpoint {
  const requests: string[] = []
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      if (requests.push(body) <= busyCount) return response.writeHead(503).end()
      const sent = Buffer.from(request.headers.authorization?.slice(6) ?? '', 'base64').toString()
      if (sent !== `${id}:${secret}`) {
        const refusal = { error: 'invalid_client', error_description: `unknown: ${sent}` }
        return response.writeHead(401).end(JSON.stringify(refusal))
      }
      const iat = Math.floor(Date.now() / 1000) - 1
      const token = `${part({ alg: 'none' })}.${part({ sub: id, scope: 'kafka', iat, exp: iat + 3600 })}.`
      return response.end(JSON.stringify({ access_token: token, expires_in: 3600 }))
    })
  })
  return { server, requests }
}
