import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { connect as connectPlainly, createServer, type AddressInfo, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import nodeTls, { connect } from 'node:tls'
import { afterEach, expect, it, vi } from 'vitest'
import { readResponse, writeRequest } from '../../../src/kafka/protocol/frame.ts'
import { FETCH_REQUEST } from '../../../src/kafka/protocol/messages/fetch-request.ts'
import { FETCH_RESPONSE } from '../../../src/kafka/protocol/messages/fetch-response.ts'
import { ZERO_UUID } from '../../../src/kafka/protocol/reader.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { startBroker, type Broker } from '../../../src/server/index.ts'
import { messageOf } from '../../../src/base/platform/system-errors.ts'
import {
  answerOf,
  crowdedHello,
  helloOf,
  plainSocket,
  START_OF_LONG_HELLO,
} from '../../support/server/hand-made-tls.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'

const { cert, key } = makeCertificate(temporaryDir())
const opened: (() => Promise<void> | void)[] = []
afterEach(async () => {
  for (const close of opened.splice(0).reverse()) await close()
})

/** @param said gets what the broker reports */
async function start(tls = { cert, key }, said: string[] = []): Promise<Broker> {
  const onTaskFailure = (task: string, error: unknown): void =>
    void said.push(`${task}: ${messageOf(error)}`)
  const broker = await startBroker({ tls, topics: { orders: {} }, onTaskFailure })
  opened.push(() => broker.close())
  return broker
}

it('a large fetch leaves whole through TLS', async () => {
  const broker = await start()
  const log = broker.logs.logs.get('orders-0')?.log ?? expect.fail('no log')
  for (let i = 0; i < 30; i++) {
    const builder = new BatchBuilder()
    builder.append(BigInt(Date.now()), { key: null, value: Buffer.alloc(100_000, i) })
    log.appendAsLeader(builder.build() ?? expect.fail('no batch'))
  }
  const socket = connect({ port: broker.address.port, host: '127.0.0.1', ca: cert })
  opened.push(() => void socket.destroy())
  await once(socket, 'secureConnect')
  socket.write(
    writeRequest(
      FETCH_REQUEST,
      { apiVersion: 12, correlationId: 1, clientId: 'raw' },
      {
        clusterId: null,
        replicaId: -1,
        replicaState: { replicaId: -1, replicaEpoch: -1n },
        maxWaitMs: 0,
        minBytes: 1,
        maxBytes: 50_000_000,
        isolationLevel: 0,
        sessionId: 0,
        sessionEpoch: -1,
        topics: [
          {
            topic: 'orders',
            topicId: ZERO_UUID,
            partitions: [
              {
                partition: 0,
                currentLeaderEpoch: -1,
                fetchOffset: 0n,
                lastFetchedEpoch: -1,
                logStartOffset: -1n,
                partitionMaxBytes: 50_000_000,
                replicaDirectoryId: ZERO_UUID,
                highWatermark: 0x7fffffffffffffffn,
              },
            ],
          },
        ],
        forgottenTopicsData: [],
        rackId: '',
      },
    ),
  )
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    chunks.push(chunk)
    size += chunk.length
    if (size === 4 + Buffer.concat(chunks, 4).readInt32BE(0)) break
  }
  const { value } = readResponse(FETCH_RESPONSE, Buffer.concat(chunks).subarray(4), 12)
  const records = value.responses[0]?.partitions[0]?.records
  expect(
    Buffer.isBuffer(records) &&
      records.equals(readFileSync(join(log.dir, '00000000000000000000.log'))),
  ).toBe(true)
})

it('a client that does not speak TLS is disconnected and reported, and the others continue', async () => {
  const said: string[] = []
  const broker = await start(undefined, said)
  // A check of the port is not worth a line.
  await once(connectPlainly({ port: broker.address.port }).end().resume(), 'close')
  const plain = connectPlainly({ port: broker.address.port })
  plain.on('error', () => undefined)
  plain.resume()
  plain.write(Buffer.from('0000000a000300010000000700000000', 'hex'))
  await once(plain, 'close')
  const socket = connect({ port: broker.address.port, host: '127.0.0.1', ca: cert })
  await once(socket, 'secureConnect')
  socket.destroy()
  expect(said).toEqual([
    expect.stringMatching(/^TLS handshake with 127.0.0.1: .+; set its security.protocol to SSL/),
  ])
})

it('a client that never begins TLS does not keep a stop waiting', async () => {
  const broker = await start()
  const silent = connectPlainly({ port: broker.address.port })
  await once(silent, 'connect')
  // Connections are accepted in order, so the silent one has been.
  const later = connect({ port: broker.address.port, host: '127.0.0.1', ca: cert })
  await once(later, 'secureConnect')
  later.destroy()
  // A stop that waited for its time to be over would never end.
  useFakeTimers({ toFake: ['setTimeout'] })
  await broker.close()
  vi.useRealTimers()
  silent.destroy()
})

/** The first message of a client. */
async function clientHello(): Promise<Buffer> {
  const server = createServer()
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const client = connect({ port, host: '127.0.0.1' }).on('error', () => undefined)
  const [socket] = (await once(server, 'connection')) as [Socket]
  const [hello] = (await once(socket, 'data')) as [Buffer]
  client.destroy()
  server.close()
  return hello
}

it('a crowd that begins TLS at once takes a turn of the event loop for each client', async () => {
  const broker = await start()
  const hello = await clientHello()
  const sockets = Array.from({ length: 50 }, () => {
    const socket = connectPlainly({ port: broker.address.port, host: '127.0.0.1' })
    opened.push(() => void socket.destroy())
    return socket.on('error', () => undefined)
  })
  await Promise.all(sockets.map((socket) => once(socket, 'connect')))
  // Connections are accepted in order, so the others have been.
  const later = connect({ port: broker.address.port, host: '127.0.0.1', ca: cert })
  await once(later, 'secureConnect')
  later.destroy()
  let turn = 0
  let isOver = false
  const count = (): void => {
    turn++
    if (!isOver) setImmediate(count)
  }
  count()
  const turns = new Set<number>()
  const answers = sockets.map((socket) => once(socket, 'data').then(() => turns.add(turn)))
  for (const socket of sockets) socket.write(hello)
  await Promise.all(answers)
  isOver = true
  expect(turns.size).toBeGreaterThan(25)
})

it('a client cannot have the key of the certificate used twice', async () => {
  const rsa = makeCertificate(temporaryDir(), 'rsa')
  const { port } = (await start({ cert: rsa.cert, key: rsa.key })).address
  const greet = async (ciphers: string): Promise<void> => {
    const options = { host: '127.0.0.1', ca: rsa.cert, maxVersion: 'TLSv1.2' } as const
    const socket = connect({ port, ciphers, ...options })
    await once(socket, 'secureConnect')
    socket.destroy()
  }
  await greet('ECDHE-RSA-AES128-GCM-SHA256')
  await expect(greet('AES128-GCM-SHA256')).rejects.toThrow('handshake failure')
})

it('a client cannot choose a key exchange that takes long', async () => {
  // As OpenSSL 3.0 has it, unless the system's settings say otherwise.
  const defaults = nodeTls as { DEFAULT_ECDH_CURVE: string }
  const before = defaults.DEFAULT_ECDH_CURVE
  defaults.DEFAULT_ECDH_CURVE = 'X25519:P-256:P-384:P-521:ffdhe4096:ffdhe8192'
  opened.push(() => void (defaults.DEFAULT_ECDH_CURVE = before))
  const { port } = (await start()).address
  const greet = async (ecdhCurve: string): Promise<void> => {
    const socket = connect({ port, host: '127.0.0.1', ca: cert, ecdhCurve })
    await once(socket, 'secureConnect')
    socket.destroy()
  }
  for (const group of ['X25519', 'P-256', 'P-384', 'P-521']) await greet(group)
  for (const group of ['ffdhe4096', 'ffdhe8192'])
    await expect(greet(group)).rejects.toThrow('handshake failure')
})

it('a client that renegotiates is closed', async () => {
  const { port } = (await start()).address
  const socket = connect({ port, host: '127.0.0.1', ca: cert, maxVersion: 'TLSv1.2' })
  opened.push(() => void socket.destroy())
  await once(socket, 'secureConnect')
  const outcome = await new Promise((resolve) => {
    socket.on('error', () => undefined).once('close', () => resolve('closed'))
    socket.resume().renegotiate({}, (error) => resolve(error ? 'closed' : 'renegotiated'))
  })
  expect(outcome).toBe('closed')
})

it('a first message may arrive in pieces and in several records', async () => {
  const broker = await start()
  const hello = await clientHello()
  const type = hello.subarray(0, 3)
  const body = hello.subarray(5)
  const recordOf = (part: Buffer): Buffer => {
    return Buffer.concat([type, Buffer.of(part.length >> 8, part.length & 0xff), part])
  }
  const split = Buffer.concat([recordOf(body.subarray(0, 2)), recordOf(body.subarray(2))])
  for (const bytes of [hello, split]) {
    const socket = connectPlainly({ port: broker.address.port, host: '127.0.0.1' })
    opened.push(() => void socket.destroy())
    const ends = [0, 1, 6, 40, bytes.length]
    for (const [i, start] of ends.slice(0, -1).entries()) {
      socket.write(bytes.subarray(start, ends[i + 1]))
      await setTimeout(20)
    }
    const [answer] = (await once(socket, 'data')) as [Buffer]
    expect(answer[0]).toBe(22)
  }
})

it('a certificate without its key is refused before anything is opened', async () => {
  const dir = `${temporaryDir()}/new`
  const other = makeCertificate(temporaryDir())
  await expect(startBroker({ dir, tls: { cert, key: other.key } })).rejects.toThrow('key')
  expect(existsSync(dir)).toBe(false)
})

it('a first message of many empty records ends the connection without a time limit', async () => {
  const broker = await start()
  useFakeTimers({ toFake: ['setTimeout'] })
  opened.push(() => void vi.useRealTimers())
  const socket = connectPlainly({ port: broker.address.port, host: '127.0.0.1' })
  socket.resume().write(Buffer.alloc(65 * 5, Buffer.of(22, 3, 1, 0, 0)))
  await once(socket, 'close')
  expect(socket.bytesRead).toBe(0)
})

it.each([
  ['comes at once', Buffer.alloc(0), 30_000],
  ['is behind a record of another type', Buffer.of(20, 3, 3, 0, 0), 1000],
])('the limit of a first message is not passed by one that %s', async (_, before, bytes) => {
  const { port } = (await start()).address
  const socket = await plainSocket(port)
  expect(await answerOf(socket, Buffer.concat([before, crowdedHello(bytes)]))).toHaveLength(0)
})

it('a second hello has the limit of the first', async () => {
  const { port } = (await start()).address
  useFakeTimers({ toFake: ['setTimeout'] })
  opened.push(() => void vi.useRealTimers())
  const isAnswered = async (second: Buffer): Promise<boolean> => {
    const socket = await plainSocket(port)
    opened.push(() => void socket.destroy())
    await answerOf(socket, helloOf())
    const changeOfCipher = Buffer.of(20, 3, 3, 0, 1, 1)
    return (await answerOf(socket, Buffer.concat([changeOfCipher, second]))).length > 0
  }
  expect(await isAnswered(helloOf(Buffer.alloc(32, 9)))).toBe(true)
  expect(await isAnswered(START_OF_LONG_HELLO)).toBe(false)
})
