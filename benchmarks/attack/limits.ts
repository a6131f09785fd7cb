import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { SASL_AUTHENTICATE_REQUEST } from '../../src/protocol/messages/sasl-authenticate-request.ts'
import { SASL_HANDSHAKE_REQUEST } from '../../src/protocol/messages/sasl-handshake-request.ts'
import { type Attack, connectAll, createWide, range } from './attacks.ts'
import { frameOf } from './client.ts'
import { connectToCoordinators, offsetsOf, OUTSIDER } from './coordinators.ts'
import { OFFSET_COMMIT } from './exchanges.ts'

const GET = 'GET /metrics HTTP/1.1\r\nhost: a\r\nconnection: close\r\n\r\n'

function connectToMetrics(port: number): Socket {
  return connect({ port, host: '127.0.0.2' }).on('error', () => undefined)
}

async function scrape(port: number): Promise<string> {
  const socket = connectToMetrics(port).resume()
  const startedAt = performance.now()
  socket.write(GET)
  await once(socket, 'close')
  return `${socket.bytesRead} bytes in ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** Sixteen clients write the same again and again, for three seconds. */
async function flood(port: number, start: string, repeated: string): Promise<string> {
  const bytes = Buffer.from(repeated.repeat(2e6 / repeated.length))
  const end = performance.now() + 3000
  let connections = 0
  const keepWriting = async (): Promise<void> => {
    while (performance.now() < end) {
      const socket = connectToMetrics(port).resume()
      connections++
      socket.write(start)
      while (!socket.destroyed && performance.now() < end) {
        await new Promise((resolve) => socket.write(bytes, resolve))
      }
      socket.destroy()
    }
  }
  await Promise.race([Promise.all(range(16).map(keepWriting)), sleep(10_000)])
  return `${connections} connections`
}

/** Clients without a login send a token of PLAIN together. */
async function failLogins(
  port: number,
  count: number,
  tokenOf: (i: number) => string,
): Promise<string> {
  const clients = await connectAll(port, count)
  for (const client of clients) {
    client.socket.write(frameOf(SASL_HANDSHAKE_REQUEST, 1, { mechanism: 'PLAIN' }))
    await client.receive()
  }
  const frames = range(count).map((i) =>
    frameOf(SASL_AUTHENTICATE_REQUEST, 2, { authBytes: Buffer.from(tokenOf(i)) }),
  )
  const startedAt = performance.now()
  for (const [i, client] of clients.entries()) client.socket.write(frames[i] ?? '')
  for (const client of clients) await client.receive()
  return `all refused after ${(performance.now() - startedAt).toFixed(0)} ms`
}

/** Attacks on logins and metrics. */
export const ATTACKS_AT_LIMITS: readonly Attack[] = [
  {
    name: '1000 logins that fail with names of 16 KB',
    sasl: true,
    run: (port) =>
      failLogins(
        port,
        1000,
        (i) => `\0${String(i).padStart(16_376, 'x')}${i % 2 === 0 ? 'x' : '€'}\0p`,
      ),
  },
  {
    name: '5000 logins that fail together',
    sasl: true,
    run: (port) => failLogins(port, 5000, (i) => `\0user-${i}\0p`),
  },
  {
    name: 'metrics of 150,000 offsets of groups with ids of 3 KB',
    metrics: true,
    run: async (port) => {
      await createWide(port, 500)
      const client = await connectToCoordinators(port)
      const commit = { ...OUTSIDER, retentionTimeMs: -1n }
      for (const i of range(300)) {
        for (const from of [0, 250]) {
          const topics = offsetsOf(range(250).map((partition) => from + partition))
          await client.call(OFFSET_COMMIT, 8, {
            ...commit,
            groupId: `${i}`.padEnd(1000, '€'),
            topics,
          })
        }
      }
      return scrape(port)
    },
  },
  {
    name: 'metrics asked for with bodies in chunks of one byte',
    metrics: true,
    run: (port) =>
      flood(
        port,
        'GET /health HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n\r\n',
        '1\r\na\r\n',
      ),
  },
  {
    name: 'metrics asked for thousands of times in one write',
    metrics: true,
    run: (port) => flood(port, '', 'GET / HTTP/1.1\r\nhost:a\r\n\r\n'),
  },
  {
    name: 'metrics asked for with an expectation, thousands of times',
    metrics: true,
    run: (port) => flood(port, '', 'GET / HTTP/1.1\r\nhost:a\r\nexpect:a\r\n\r\n'),
  },
]
