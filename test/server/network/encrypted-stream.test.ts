import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { TLSSocket } from 'node:tls'
import { expect, it, onTestFinished, vi } from 'vitest'
import { Handshakes } from '../../../src/server/network/tls/handshakes.ts'
import { HelloSizes } from '../../../src/server/network/tls/hellos.ts'
import { PieceCutter } from '../../../src/server/network/tls/pieces.ts'
import { TIME_SLICE_MS, SCHEDULER } from '../../../src/base/concurrency/scheduler.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { makeCertificate } from '../../support/server/certificate.ts'
import {
  answerOf,
  CLOSE_NOTIFY,
  HandMadeTls,
  helloOf,
  holdTls,
  MANY_NAMES,
  plainSocket,
} from '../../support/server/hand-made-tls.ts'

const { cert, key } = makeCertificate(temporaryDir())

async function listen(
  accept: (socket: TLSSocket) => void,
  reasons: string[] = [],
  mostBegun?: number,
): Promise<number> {
  const handshakes = new Handshakes(
    { cert, key },
    accept,
    (reason) => reasons.push(reason),
    mostBegun,
  )
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (socket: Socket) =>
    handshakes.add(socket, () => 65_536),
  )
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

async function pair(): Promise<{ readonly client: HandMadeTls; readonly accepted: TLSSocket }> {
  let accept: (socket: TLSSocket) => void
  const accepting = new Promise<TLSSocket>((resolve) => (accept = resolve))
  const client = await HandMadeTls.connect(await listen((socket) => accept(socket)))
  const accepted = await accepting
  onTestFinished(() => void accepted.destroy())
  return { client, accepted }
}

const below = (socket: TLSSocket): Duplex =>
  (socket as unknown as { _handle: { _parentWrap: { stream: Duplex } } })._handle._parentWrap.stream

const BAD_RECORD = Buffer.concat([Buffer.of(23, 3, 3, 0, 40), Buffer.alloc(40)])

const byteByByte = (client: HandMadeTls, bytes: Buffer): Buffer =>
  Buffer.concat(Array.from(bytes, (byte) => client.data(Buffer.of(byte))))

it('a turn that has no time left decrypts no more, and nothing is lost', async () => {
  const { client, accepted } = await pair()
  const sent = randomBytes(2500)
  const chunks: Buffer[] = []
  let inTurn = 0
  let mostInTurn = 0
  accepted.on('data', (chunk: Buffer) => {
    chunks.push(chunk)
    if (inTurn++ === 0) setImmediate(() => (inTurn = 0))
    mostInTurn = Math.max(mostInTurn, inTurn)
    SCHEDULER.charge(TIME_SLICE_MS)
  })
  client.socket.end(Buffer.concat([client.keyUpdate(), byteByByte(client, sent)]))
  await once(accepted, 'end')
  expect(Buffer.concat(chunks)).toEqual(sent)
  expect(mostInTurn).toBeLessThan(50)
})

it('a paused socket keeps few records, and gets the others when it goes on', async () => {
  const { client, accepted } = await pair()
  const sent = randomBytes(2500)
  const chunks: Buffer[] = []
  accepted.on('data', (chunk: Buffer) => {
    if (chunks.push(chunk) <= 2) accepted.pause()
  })
  client.socket.end(byteByByte(client, sent))
  await once(accepted, 'pause')
  await once(accepted.resume(), 'pause')
  for (let i = 0; i < 20; i++) await nextTurn()
  expect(accepted.readableLength).toBeLessThan(16)
  await once(accepted.resume(), 'end')
  expect(Buffer.concat(chunks)).toEqual(sent)
})

it('the socket has the address of its client, and is closed by its reset', async () => {
  const { client, accepted } = await pair()
  expect(accepted.remoteAddress).toBe('127.0.0.1')
  expect(accepted.remotePort).toBe(client.socket.localPort)
  client.socket.resetAndDestroy()
  await new Promise((resolve) => accepted.resume().once('close', resolve))
})

it('a client that has closed its side is still answered', async () => {
  const { client, accepted } = await pair()
  client.socket.allowHalfOpen = true
  client.socket.end()
  await once(accepted.resume(), 'end')
  accepted.end('answer')
  expect(String((await once(client.tls, 'data'))[0])).toBe('answer')
})

it('an alert after the end of the socket throws nothing', async () => {
  const { client, accepted } = await pair()
  const stream = below(accepted.resume())
  // Inside a handshake TLS does not note its own end.
  client.socket.write(client.halfKeyUpdate())
  await once(stream, 'data')
  for (let i = 0; i < 3; i++) await nextTurn()
  accepted.end()
  await new Promise((resolve) => process.nextTick(resolve))
  stream.push(BAD_RECORD)
  await new Promise((resolve) => accepted.once('close', resolve))
})

it.each([1, 2])('an alert after %i empty writes throws nothing', async (count) => {
  const { accepted } = await pair()
  accepted.resume()
  for (let i = 0; i < 3; i++) await nextTurn()
  accepted.cork()
  for (let i = 0; i < count; i++) accepted.write('')
  accepted.uncork()
  const failed = once(accepted, 'error')
  below(accepted).push(BAD_RECORD)
  await failed
})

it('a bad record behind the handshake of a client that is refused throws nothing', async () => {
  let onClose: () => void
  const closed = new Promise<void>((resolve) => (onClose = resolve))
  const port = await listen((socket) => {
    socket.once('close', onClose).destroy()
  })
  const { socket, kept } = await holdTls(port, {}, 1)
  while (kept.length === 0) await nextTurn()
  socket.write(Buffer.concat([...kept, BAD_RECORD]))
  await closed
})

const closeOf = (socket: Socket): Promise<unknown> =>
  new Promise((resolve) => socket.resume().once('close', resolve))

it('a client that ends TLS inside its handshake and goes on sending is closed', async () => {
  const reasons: string[] = []
  const socket = await plainSocket(await listen(vi.fn(), reasons))
  await answerOf(socket, helloOf())
  socket.write(Buffer.concat([CLOSE_NOTIFY, Buffer.alloc(100_000)]))
  await closeOf(socket)
  expect(reasons).toEqual(['handshake too long'])
})

it('data that comes with the end of a handshake does not count for it', async () => {
  let bytes = 0
  const port = await listen((socket) =>
    socket.on('data', (chunk: Buffer) => (bytes += chunk.length)),
  )
  const { socket, tls, kept } = await holdTls(port, {}, 1)
  await new Promise((resolve) => tls.write(Buffer.alloc(300_000), resolve))
  socket.end(Buffer.concat(kept))
  await expect.poll(() => bytes).toBe(300_000)
  socket.destroy()
})

it.each([
  ['leaves', (socket: Socket) => socket.end(), []],
  ['sends more', (socket: Socket) => socket.write(Buffer.alloc(20_000)), ['hello too long']],
])('a client that %s while its hello waits is closed before its turn', async (_, act, expected) => {
  const reasons: string[] = []
  const socket = await plainSocket(await listen(vi.fn(), reasons))
  onTestFinished(SCHEDULER.lane('handshakes').pause())
  using enter = vi.spyOn(SCHEDULER.lane('handshakes'), 'admit')
  socket.write(helloOf())
  await expect.poll(() => enter.mock.calls.length).toBe(1)
  act(socket)
  await closeOf(socket)
  expect(reasons).toEqual(expected)
})

it.each(Object.entries(MANY_NAMES))('hellos that name %s share a budget', async (_, names) => {
  const reasons: string[] = []
  const port = await listen(vi.fn(), reasons)
  const sockets: Socket[] = []
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()))
  const isAnswered = async (...hellos: Buffer[]): Promise<boolean> => {
    const socket = await plainSocket(port)
    sockets.push(socket)
    for (const hello of hellos) if ((await answerOf(socket, hello))[0] !== 22) return false
    return true
  }
  const share = randomBytes(32)
  const long = helloOf(share, undefined, names)
  while (await isAnswered(long)) expect(sockets.length).toBeLessThan(100)
  expect(sockets.length).toBeGreaterThan(80)
  expect(await isAnswered(helloOf(), long)).toBe(false)
  expect(reasons).toEqual(Array(2).fill('too many connections with long hellos'))
  expect(await isAnswered(helloOf(), helloOf(share))).toBe(true)
  sockets[0]?.destroy()
  await expect.poll(() => isAnswered(long)).toBe(true)
})

it('names count with the bytes that they have, whatever they claim', () => {
  const sizes = new HelloSizes()
  sizes.allow(helloOf(undefined, undefined, [Buffer.of(0, 47, 255, 255)]))
  expect(sizes.keptBytes).toBeGreaterThan(0)
  expect(sizes.keptBytes).toBeLessThan(1000)
})

it.each([1, 3, 7, 5000, Infinity])('pieces find all records in reads of %d bytes', (readBytes) => {
  const lengths = [300, ...Array<number>(40).fill(0), 16_000, ...Array<number>(40).fill(1)]
  let rest = Buffer.concat(
    lengths.flatMap((n) => [Buffer.of(23, 3, 3, n >> 8, n), Buffer.alloc(n, 9)]),
  )
  const cutter = new PieceCutter()
  const counts: number[] = []
  while (rest.length > 0) {
    const { bytes, records } = cutter.next(rest.subarray(0, readBytes))
    rest = rest.subarray(bytes)
    counts.push(records)
  }
  expect(counts.reduce((sum, count) => sum + count)).toBe(lengths.length)
  expect(Math.max(...counts)).toBeLessThanOrEqual(16)
})

it.each([
  ['a request', 23, 60, false],
  ['an alert of TLS 1.3', 23, 19, true],
  ['an alert of TLS 1.2', 21, 26, true],
  ['a renegotiation', 22, 200, true],
])('a piece knows %s by a header that comes in two reads', (_, type, length, hasControl) => {
  const cutter = new PieceCutter()
  cutter.next(Buffer.of(type, 3))
  expect(cutter.next(Buffer.of(3, 0, length))).toEqual({ bytes: 3, records: 1, hasControl })
})

it('a client that was quiet for over a second is decrypted apart from those at work', async () => {
  const { client, accepted } = await pair()
  // The clock must not jump within the step of a lane.
  await nextTurn()
  let ms = Math.ceil(performance.now())
  const now = vi.spyOn(performance, 'now').mockImplementation(() => ms)
  const waking = vi.spyOn(SCHEDULER.lane('waking decryptions'), 'canContinue')
  onTestFinished(() => {
    for (const spy of [now, waking]) spy.mockRestore()
  })
  const counts = []
  for (const quietMs of [0, 1000, 1001]) {
    ms += quietMs
    client.socket.write(client.data(Buffer.alloc(50)))
    await once(accepted, 'data')
    await nextTurn()
    counts.push(waking.mock.calls.length)
  }
  expect(counts).toEqual([1, 1, 2])
})

it('a handshake beyond the limit ends the oldest that is not complete', async () => {
  const accepted: TLSSocket[] = []
  const port = await listen((socket) => accepted.push(socket), [], 2)
  await HandMadeTls.connect(port)
  await expect.poll(() => accepted.length).toBe(1)
  const begun: Socket[] = []
  for (let i = 0; i < 3; i++) {
    const socket = await plainSocket(port)
    socket.write(helloOf())
    await once(socket, 'data')
    begun.push(socket)
  }
  await expect.poll(() => begun.map((each) => each.readableEnded)).toEqual([true, false, false])
  expect(accepted[0]?.destroyed).toBe(false)
  for (const socket of [...accepted, ...begun]) socket.destroy()
})
