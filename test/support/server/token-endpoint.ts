import { generateKeyPairSync, sign } from 'node:crypto'
import { createServer, type Server } from 'node:http'
import { text } from 'node:stream/consumers'

export interface TokenEndpoint {
  /** Not listening yet. */
  readonly server: Server
  /** The bodies of the requests so far. */
  readonly requests: readonly string[]
}

/**
 * An endpoint of OAuth for one client. Its tokens are for the audience `kafka`, and a GET returns the key that verifies them.
 * @param busyCount so many requests get the status 503 first
 */
export function tokenEndpoint(id: string, secret: string, busyCount = 0): TokenEndpoint {
  const requests: string[] = []
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const header = { alg: 'ES256', kid: 'one' }
  const server = createServer((request, response) => {
    if (request.method === 'GET') {
      response.end(
        JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), ...header }] }),
      )
      return
    }
    void text(request).then((body) => {
      if (requests.push(body) <= busyCount) return response.writeHead(503).end()
      const sent = Buffer.from(request.headers.authorization?.slice(6) ?? '', 'base64').toString()
      if (sent !== `${id}:${secret}`) {
        const refusal = { error: 'invalid_client', error_description: `unknown: ${sent}` }
        return response.writeHead(401).end(JSON.stringify(refusal))
      }
      const iat = Math.floor(Date.now() / 1000) - 1
      const claims = { iss: 'test', aud: 'kafka', sub: id, scope: 'kafka', iat, exp: iat + 3600 }
      const signed = `${part(header)}.${part(claims)}`
      const signature = sign('sha256', Buffer.from(signed), {
        key: privateKey,
        dsaEncoding: 'ieee-p1363',
      })
      const token = `${signed}.${signature.toString('base64url')}`
      return response.end(JSON.stringify({ access_token: token, expires_in: 3600 }))
    })
  })
  return { server, requests }
}
