import { createHash, createHmac } from 'node:crypto'
import { connect, type Socket } from 'node:net'
import { createServer } from 'node:tls'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import {
  API_VERSIONS,
  SASL_AUTHENTICATE,
  SASL_HANDSHAKE,
} from '../../../src/kafka/client/exchanges.ts'
import { readRequestStart } from '../../../src/kafka/protocol/frame.ts'
import type { Broker } from '../../../src/server/index.ts'
import { served } from '../kafka/peer.ts'
import { source } from '../mirrored.ts'
import type { Certificate } from '../server/certificate.ts'
import { listenForTest } from '../server/listening.ts'
import { SECRET_KEY } from './mock-sts.ts'

const HOST = '127.0.0.1'
/** In the order in which they are signed. */
const PARAMETERS = [
  'Action',
  ...['Algorithm', 'Credential', 'Date', 'Expires', 'Security-Token', 'SignedHeaders'].map(
    (name) => `X-Amz-${name}`,
  ),
]

export interface MskLogin {
  readonly key: string
  readonly region: string
  /** How many logins the connection had before. */
  readonly renewals: number
  readonly message: string
  readonly signature: string
}

export interface MockMsk {
  readonly address: string
  readonly broker: Broker
  /** Those with a valid signature. */
  readonly logins: MskLogin[]
  sessionMs: number
  /** Returns why a login with a valid signature is rejected, if it is. */
  reject: (login: MskLogin) => string | undefined
}

/** A broker behind a listener with TLS that takes both IAM logins, until the test ends. It checks signatures without the SDK. */
export async function mockMsk({ cert, key }: Certificate): Promise<MockMsk> {
  const port = await listenForTest(createServer({ cert, key }, (socket) => serve(socket, msk)))
  const broker = await source({ advertised: { host: HOST, port } })
  const msk: MockMsk = {
    address: `${HOST}:${port}`,
    broker,
    logins: [],
    sessionMs: 0,
    reject: () => undefined,
  }
  return msk
}

function serve(socket: Socket, msk: MockMsk): void {
  const behind = connect(msk.broker.address.port, HOST).on('error', () => socket.destroy())
  behind.pipe(
    socket
      .setNoDelay()
      .on('error', () => undefined)
      .on('close', () => behind.destroy()),
  )
  let [mechanism, renewals, isLoggedIn, received] = ['', 0, false, Buffer.alloc(0)]
  let errorMessage: string | null = null
  const apis = [
    served(SASL_HANDSHAKE, (request) => {
      mechanism = request.mechanism
      isLoggedIn = false
      return { errorCode: 0, mechanisms: [mechanism] }
    }),
    served(SASL_AUTHENTICATE, ({ authBytes }) => {
      const login = verified(mechanism, String(authBytes), renewals++)
      if (login !== undefined) msk.logins.push(login)
      errorMessage = login === undefined ? '[1]: Access denied' : (msk.reject(login) ?? null)
      isLoggedIn = errorMessage === null
      return {
        errorCode: isLoggedIn ? 0 : ERROR_CODES.SASL_AUTHENTICATION_FAILED,
        errorMessage,
        authBytes: Buffer.from(
          mechanism === 'OAUTHBEARER' ? '' : '{"version":"2020_10_22","request-id":"1"}',
        ),
        sessionLifetimeMs: BigInt(msk.sessionMs),
      }
    }),
  ]
  socket.on('data', (chunk: Buffer) => {
    received = Buffer.concat([received, chunk])
    while (received.length >= 4 && received.length >= 4 + received.readInt32BE()) {
      const frame = received.subarray(0, 4 + received.readInt32BE())
      received = received.subarray(frame.length)
      const start = readRequestStart(frame.subarray(4))
      const api = apis.find(({ apiKey }) => apiKey === start.api.key)
      if (api !== undefined) {
        void api
          .answer(start)
          .then((bytes) => (errorMessage === null ? socket.write(bytes) : socket.end(bytes)))
      } else if (isLoggedIn || start.api.key === API_VERSIONS.request.apiKey) behind.write(frame)
      else socket.destroy()
    }
  })
}

/** The host and the parameters of a token, with their names as AWS_MSK_IAM has them. */
function fieldsOfToken(token: string): Record<string, string> {
  const { host, searchParams } = new URL(Buffer.from(token, 'base64url').toString())
  const pairs = Array.from(searchParams, ([name, value]) => [name.toLowerCase(), value] as const)
  return { host, ...Object.fromEntries(pairs) }
}

function verified(mechanism: string, message: string, renewals: number): MskLogin | undefined {
  const isToken = mechanism === 'OAUTHBEARER'
  const fields = isToken
    ? fieldsOfToken(/auth=Bearer ([\w-]+)/.exec(message)?.[1] ?? '')
    : (JSON.parse(message) as Record<string, string>)
  const [key = '', day = '', region = ''] = fields['x-amz-credential']?.split('/') ?? []
  const scope = [day, region, 'kafka-cluster', 'aws4_request']
  const query = PARAMETERS.flatMap((name) => {
    const value = fields[name.toLowerCase()]
    return value === undefined ? [] : `${name}=${encodeURIComponent(value)}`
  })
  const hash = (text: string): string => createHash('sha256').update(text).digest('hex')
  const host = isToken ? `kafka.${region}.amazonaws.com` : HOST
  const request = ['GET', '/', query.join('&'), `host:${host}`, '', 'host', hash('')].join('\n')
  const signed = ['AWS4-HMAC-SHA256', fields['x-amz-date'], scope.join('/'), hash(request)]
  const signature = [...scope, signed.join('\n')]
    .reduce<Buffer>(
      (secret, text) => createHmac('sha256', secret).update(text).digest(),
      Buffer.from(`AWS4${SECRET_KEY}`),
    )
    .toString('hex')
  if (signature !== fields['x-amz-signature']) return undefined
  return { key, region, renewals, message, signature }
}
