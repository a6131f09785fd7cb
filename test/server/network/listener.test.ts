import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, Server, type Socket } from 'node:net'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { afterEach, expect, it, vi } from 'vitest'
import type { Connection, RequestHandler } from '../../../src/server/network/connection.ts'
import { Listener, type ListenerOptions } from '../../../src/server/network/listener.ts'
import { freeKeptBuffers } from '../../../src/server/memory/frame-buffers.ts'
import { RequestMemoryPool } from '../../../src/server/memory/request-memory-pool.ts'
import { SCHEDULER } from '../../../src/base/concurrency/scheduler.ts'
import { requestLane } from '../../../src/server/scheduling/lanes.ts'
import { DescriptorPool } from '../../../src/storage/files/descriptor-pool.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { useFakeTimers } from '../../support/fake-timers.ts'

const MIB = 1_048_576
const opened: (() => Promise<void> | void)[] = []

afterEach(async () => {
  for (const close of opened.splice(0).reverse()) await close()
})

const echo: RequestHandler = (frame) => ({ parts: [framed(frame)] })

async function listen(
  handler: RequestHandler,
  options: Partial<ListenerOptions> = {},
): Promise<Listener> {
  const listener = await Listener.open({
    host: '127.0.0.1',
    port: 0,
    limits: { maxFrameBytes: MIB, idleMs: 600_000, stalledMs: 60_000 },
    maxConnections: 1000,
    maxConnectionsPerAddress: 1000,
    budget: new RequestMemoryPool(8 * MIB),
    maxResponseBytes: 64 * MIB,
    handler,
    ...options,
  })
  opened.push(() => listener.close(50))
  return listener
}

class Client {
  readonly socket: Socket
  #received = Buffer.alloc(0)
  #changed: () => void = () => undefined
  ended = false

  constructor(listener: Listener) {
    this.socket = connect({ ...listener.address, allowHalfOpen: true })
    this.socket.on('data', (chunk: Buffer) => {
      this.#received = Buffer.concat([this.#received, chunk])
      this.#changed()
    })
    this.socket.on('close', () => this.#changed())
    this.socket.on('error', () => undefined)
    this.socket.on('end', () => {
      this.ended = true
      this.#changed()
    })
    opened.push(() => void this.socket.destroy())
  }

  send(...payloads: (string | Buffer)[]): void {
    for (const payload of payloads) this.socket.write(framed(payload))
  }

  /** The next frame, without its size; undefined when the connection ends before. */
  async receive(): Promise<Buffer | undefined> {
    for (;;) {
      if (this.#received.length >= 4) {
        const size = this.#received.readInt32BE(0)
        if (this.#received.length >= 4 + size) {
          const frame = this.#received.subarray(4, 4 + size)
          this.#received = this.#received.subarray(4 + size)
          return frame
        }
      }
      if (this.ended || this.socket.destroyed) return undefined
      await new Promise<void>((resolve) => {
        this.#changed = resolve
      })
    }
  }

  async text(): Promise<string | undefined> {
    return (await this.receive())?.toString()
  }
}

function framed(payload: string | Buffer): Buffer {
  const bytes = Buffer.from(payload)
  const size = Buffer.alloc(4)
  size.writeInt32BE(bytes.length)
  return Buffer.concat([size, bytes])
}

it('answers in the order of the requests, one in hand at a time', async () => {
  let inHand = 0
  let most = 0
  const asked: string[] = []
  let finishSlow = (): void => undefined
  const slow = new Promise<void>((resolve) => (finishSlow = resolve))
  const client = new Client(
    await listen(async (frame) => {
      most = Math.max(most, ++inHand)
      asked.push(frame.toString())
      if (frame.toString() === 'slow') await slow
      inHand--
      return { parts: [framed(frame)] }
    }),
  )
  client.send('slow', 'quick', 'last')
  await expect.poll(() => asked).toEqual(['slow'])
  finishSlow()
  expect([await client.text(), await client.text(), await client.text()]).toEqual([
    'slow',
    'quick',
    'last',
  ])
  expect(most).toBe(1)
})

it('takes frames that come byte by byte, and ten thousand in one piece', async () => {
  const client = new Client(await listen(echo))
  for (const byte of framed('drop by drop')) {
    client.socket.write(Buffer.of(byte))
    await turn()
  }
  expect(await client.text()).toBe('drop by drop')
  client.socket.write(Buffer.concat(Array.from({ length: 10_000 }, (_, i) => framed(String(i)))))
  for (let i = 0; i < 10_000; i++) expect(await client.text()).toBe(String(i))
})

it.each([
  ['a size of zero', Buffer.alloc(4)],
  ['a negative size', Buffer.from('ffffffff', 'hex')],
  ['a size above the limit', Buffer.from('00100001', 'hex')],
  ['HTTP', Buffer.from('GET / HTTP/1.1\r\n\r\n')],
])('closes for %s, and serves others on', async (_, bytes) => {
  const listener = await listen(echo)
  const bad = new Client(listener)
  bad.socket.write(bytes)
  expect(await bad.receive()).toBeUndefined()
  const good = new Client(listener)
  good.send('still here')
  expect(await good.text()).toBe('still here')
})

it('a client that has closed its half still gets its answers, then the end', async () => {
  let answer = (): void => undefined
  const ended = new Promise<void>((resolve) => (answer = resolve))
  const peers: Socket[] = []
  const client = new Client(
    await listen(async (frame, { socket }) => {
      peers.push(socket)
      await ended
      return { parts: [framed(frame)] }
    }),
  )
  client.send('one', 'two')
  client.socket.end()
  await expect.poll(() => peers[0]?.readableEnded).toBe(true)
  answer()
  expect([await client.text(), await client.text()]).toEqual(['one', 'two'])
  expect(await client.receive()).toBeUndefined()
  expect(client.ended).toBe(true)
})

it('no response and the next request is taken; an end is an end; a failure ends that connection alone', async () => {
  const failures: unknown[] = []
  const listener = await listen(
    (frame) => {
      const text = frame.toString()
      if (text === 'none') return 'none'
      if (text === 'close') return 'close'
      if (text === 'throw') throw new Error('thrown')
      if (text === 'reject') return Promise.reject(new Error('rejected'))
      if (text === 'last') return { parts: [framed('bye')], thenClose: true }
      return { parts: [framed(text)] }
    },
    { onFailure: (error) => failures.push((error as Error).message) },
  )
  const other = new Client(listener)
  const client = new Client(listener)
  client.send('none', 'answered', 'close', 'never')
  expect(await client.text()).toBe('answered')
  expect(await client.receive()).toBeUndefined()
  for (const how of ['throw', 'reject']) {
    const broken = new Client(listener)
    broken.send(how)
    expect(await broken.receive()).toBeUndefined()
  }
  expect(failures).toEqual(['thrown', 'rejected'])
  const last = new Client(listener)
  last.send('last', 'never')
  expect(await last.text()).toBe('bye')
  expect(await last.receive()).toBeUndefined()
  other.send('fine')
  expect(await other.text()).toBe('fine')
})

it('uses the memory of a frame again once it is answered, if its handler wants that and has not failed', async () => {
  freeKeptBuffers()
  const memories: ArrayBufferLike[] = []
  const listener = await listen(async (frame, connection) => {
    const wish = frame.toString('latin1', 0, 4)
    memories.push(frame.buffer)
    if (wish !== 'keep') connection.onRelease(() => connection.reuseFrame())
    await turn()
    if (wish === 'fail') throw new Error('failed')
    return { parts: [framed(wish)] }
  })
  for (const wish of ['free', 'keep', 'free', 'fail', 'free']) {
    const client = new Client(listener)
    client.send(Buffer.alloc(MIB, wish))
    expect(await client.text()).toBe(wish === 'fail' ? undefined : wish)
  }
  expect(memories.map((memory) => memories.indexOf(memory))).toEqual([0, 0, 2, 2, 4])
})

it('sends ranges of files between bytes, and releases them when they are sent', async () => {
  const path = join(temporaryDir(), 'data')
  const bytes = Buffer.alloc(10 * MIB, 'kafkats ')
  writeFileSync(path, bytes)
  const file = diskFileSystem.open(path, 'read')
  opened.push(() => file.close())
  let released = 0
  const size = Buffer.alloc(4)
  size.writeInt32BE(9 * MIB + 13)
  const client = new Client(
    await listen(() => ({
      parts: [
        size,
        Buffer.from('<'),
        { file, position: 5, length: 9 * MIB },
        Buffer.from('|'),
        { file, position: 0, length: 10 },
        Buffer.from('>'),
      ],
      release: () => void released++,
    })),
  )
  client.send('please')
  const expected = Buffer.concat([
    Buffer.from('<'),
    bytes.subarray(5, 5 + 9 * MIB),
    Buffer.from('|'),
    bytes.subarray(0, 10),
    Buffer.from('>'),
  ])
  expect((await client.receive())?.equals(expected)).toBe(true)
  await expect.poll(() => released).toBe(1)
})

it('a stalled reader is closed and its answer released, while others are served', async () => {
  let released = 0
  const large = framed(Buffer.alloc(64 * MIB))
  const listener = await listen(
    (frame) =>
      frame.toString() === 'large'
        ? { parts: [large], release: () => void released++ }
        : { parts: [framed(frame)] },
    { limits: { maxFrameBytes: MIB, idleMs: 600_000, stalledMs: 50 } },
  )
  const stalled = new Client(listener)
  stalled.socket.pause()
  stalled.send('large')
  const other = new Client(listener)
  other.send('hello')
  expect(await other.text()).toBe('hello')
  for (const connection of listener.connections) connection.sweep(performance.now())
  for (const connection of listener.connections) connection.sweep(performance.now() + 10_000)
  await expect.poll(() => listener.connections.size).toBe(1)
  await expect.poll(() => released).toBe(1)
  other.send('still')
  expect(await other.text()).toBe('still')
})

it('a reader that is slow but steady gets a large answer to its end', async () => {
  const large = framed(Buffer.alloc(64 * MIB))
  const listener = await listen(() => ({ parts: [large] }))
  const socket = connect(listener.address)
  opened.push(() => void socket.destroy())
  socket.write(framed('large'))
  useFakeTimers({ toFake: ['performance'] })
  opened.push(() => void vi.useRealTimers())
  let bytes = 0
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    const isNext = Math.floor((bytes + chunk.length) / (16 * MIB)) > Math.floor(bytes / (16 * MIB))
    bytes += chunk.length
    if (isNext) {
      vi.advanceTimersByTime(40_000)
      for (const connection of listener.connections) connection.sweep(performance.now())
    }
    if (bytes === large.length) break
  }
  expect(bytes).toBe(large.length)
})

it('closes what is idle, not what waits for its answer', async () => {
  let answer: (() => void) | undefined
  const listener = await listen(
    (frame) =>
      new Promise((resolve) => {
        answer = () => resolve({ parts: [framed(frame)] })
      }),
  )
  const idle = new Client(listener)
  const waiting = new Client(listener)
  waiting.send('wait')
  await expect.poll(() => answer !== undefined && listener.connections.size === 2).toBe(true)
  for (const connection of listener.connections) connection.sweep(performance.now() + 700_000)
  expect(await idle.receive()).toBeUndefined()
  answer?.()
  expect(await waiting.text()).toBe('wait')
})

it('a full budget stops reading, and everything continues after it', async () => {
  const budget = new RequestMemoryPool(1_000_000)
  const answers: (() => void)[] = []
  const listener = await listen(
    (frame) =>
      new Promise((resolve) => {
        answers.push(() => resolve({ parts: [framed(Buffer.of(frame.length & 255))] }))
      }),
    { budget },
  )
  const clients = Array.from({ length: 8 }, () => new Client(listener))
  for (const client of clients) client.send(Buffer.alloc(200_000), Buffer.alloc(200_000))
  await expect.poll(() => budget.waitingCount).toBeGreaterThan(0)
  expect(budget.bytes).toBeLessThanOrEqual(1_000_000)
  let answered = 0
  const pump = setInterval(() => {
    const next = answers.shift()
    if (next !== undefined) answered++
    next?.()
  }, 1)
  opened.push(() => clearInterval(pump))
  for (const client of clients) {
    expect((await client.receive())?.length).toBe(1)
    expect((await client.receive())?.length).toBe(1)
  }
  expect(answered).toBe(16)
  expect(budget.bytes).toBe(0)
})

/** Sends frames of `bytes` from all clients in turns, 50,000 bytes a turn. */
async function sendInTurns(clients: readonly Client[], bytes: number): Promise<void> {
  const frame = framed(Buffer.alloc(bytes))
  for (let at = 0; at < frame.length; at += 50_000) {
    for (const { socket } of clients) socket.write(frame.subarray(at, at + 50_000))
    await turn()
  }
}

it('answers a crowd whose frames together are larger than the budget and arrive in pieces', async () => {
  const budget = new RequestMemoryPool(MIB)
  const listener = await listen(() => ({ parts: [framed('done')] }), { budget })
  const clients = Array.from({ length: 24 }, () => new Client(listener))
  await sendInTurns(clients, 300_000)
  for (const client of clients) expect(await client.text()).toBe('done')
  expect(budget.bytes).toBe(0)
})

it('large frames that stall do not keep smaller ones out', async () => {
  const budget = new RequestMemoryPool(MIB)
  const listener = await listen(() => ({ parts: [framed('done')] }), { budget })
  const slow = Array.from({ length: 5 }, () => new Client(listener))
  for (const { socket } of slow) socket.write(framed(Buffer.alloc(900_000)).subarray(0, 300_000))
  await expect.poll(() => budget.waitingCount).toBe(4)
  const honest = new Client(listener)
  for (let i = 0; i < 3; i++) {
    await sendInTurns([honest], 200_000)
    expect(await honest.text()).toBe('done')
  }
})

it('a connection that waits for memory is not swept; one that is too slow is, if others wait', async () => {
  const budget = new RequestMemoryPool(MIB)
  const listener = await listen(() => ({ parts: [framed('done')] }), { budget })
  const frame = framed(Buffer.alloc(900_000))
  const first = new Client(listener)
  first.socket.write(frame.subarray(0, 70_000))
  await expect.poll(() => budget.bytes).toBe(900_000)
  const sweep = (afterMs: number): void => {
    for (const connection of listener.connections) connection.sweep(performance.now() + afterMs)
  }
  // Alone it may take its time, as long as bytes arrive.
  sweep(59_000)
  expect(listener.connections.size).toBe(1)
  const second = new Client(listener)
  second.socket.write(frame)
  await expect.poll(() => budget.waitingCount).toBe(1)
  sweep(5000)
  expect([...listener.connections].map(({ isClosed }) => isClosed)).toEqual([false, false])
  const [slow, waiting] = listener.connections
  waiting?.sweep(performance.now() + 173_000)
  slow?.sweep(performance.now() + 11_000)
  expect(await first.receive()).toBeUndefined()
  expect(await second.text()).toBe('done')
})

it('a crowd is read ahead less than a few clients, and not at all after that', async () => {
  const listener = await listen(() => new Promise(() => undefined))
  const clients = Array.from({ length: 255 }, () => new Client(listener))
  await expect.poll(() => listener.connections.size).toBe(255)
  for (const client of clients) client.send('wait')
  const all = [...listener.connections]
  await expect.poll(() => all.every(({ isBusy }) => isBusy)).toBe(true)
  const next = framed(Buffer.alloc(200_000))
  for (const { socket } of clients) socket.write(next)
  await expect.poll(() => all.every(({ socket }) => socket.isPaused())).toBe(true)
  await turn()
  expect(Math.max(...all.map(({ socket }) => socket.bytesRead))).toBeLessThan(2 * 16_384)
})

it('a crowd of producers is read ahead by eight shares, unless frames wait for memory', async () => {
  const budget = new RequestMemoryPool(8 * MIB)
  const listener = await listen((frame) => ({ parts: [framed(String(frame.length))] }), { budget })
  const [client = expect.fail()] = Array.from({ length: 255 }, () => new Client(listener))
  await expect.poll(() => listener.connections.size).toBe(255)
  // A frame that does not come in one read has to be admitted.
  const admit = vi.spyOn(budget, 'admit')
  const isReadAtOnce = async (): Promise<boolean> => {
    admit.mockClear()
    client.send(Buffer.alloc(20_000))
    expect(await client.text()).toBe('20000')
    return admit.mock.calls.length === 0
  }
  // The size of a read is chosen at the end of the one before.
  await isReadAtOnce()
  await isReadAtOnce()
  expect(await isReadAtOnce()).toBe(true)
  vi.spyOn(budget, 'waitingCount', 'get').mockReturnValue(1)
  await isReadAtOnce()
  expect(await isReadAtOnce()).toBe(false)
})

it('sends the ranges of more files than may be open, also beside readers that have all buffers', async () => {
  const path = join(temporaryDir(), 'data')
  const bytes = Buffer.from(Uint32Array.from({ length: MIB / 4 }, (_, i) => i).buffer)
  writeFileSync(path, bytes)
  const pool = new DescriptorPool(diskFileSystem, 10)
  const ranges = Array.from({ length: 2000 }, (_, position) => ({
    ...{ file: pool.open(path, 'read'), position },
    length: position % 400 > 397 ? 500_000 : 3000,
  }))
  opened.push(() => ranges.forEach(({ file }) => file.close()))
  const expected = framed(
    Buffer.concat(
      ranges.map(({ position, length }) => bytes.subarray(position, position + length)),
    ),
  )
  const large = framed(Buffer.alloc(6 * MIB))
  const listener = await listen((frame) => ({
    parts: String(frame) === 'ranges' ? [expected.subarray(0, 4), ...ranges] : [large],
  }))
  for (let i = 0; i < 9; i++) new Client(listener).socket.pause().write(framed('large'))
  const client = new Client(listener)
  let mostOpen = 0
  client.socket.on('data', () => (mostOpen = Math.max(mostOpen, pool.openCount)))
  client.send('ranges')
  expect((await client.receive())?.equals(expected.subarray(4))).toBe(true)
  expect(mostOpen).toBeLessThan(300)
})

it('clients that have not authenticated share separate memory, and do not wait for it', async () => {
  const budget = new RequestMemoryPool(MIB)
  const unauthenticatedBudget = new RequestMemoryPool(MIB, { maxWaiting: 0 })
  const listener = await listen(
    (frame, connection) => {
      if (frame.toString() === 'login') connection.authenticated(MIB)
      return { parts: [framed('done')] }
    },
    { budget, unauthenticatedBudget },
  )
  const user = new Client(listener)
  user.send('login')
  expect(await user.text()).toBe('done')
  const strangers = Array.from({ length: 10 }, () => new Client(listener))
  for (const { socket } of strangers) {
    socket.write(framed(Buffer.alloc(500_000)).subarray(0, 70_000))
  }
  await expect.poll(() => strangers.filter(({ socket }) => socket.destroyed).length).toBe(9)
  expect(unauthenticatedBudget.bytes).toBe(500_000)
  await sendInTurns([user], 400_000)
  expect(await user.text()).toBe('done')
  const late = new Client(listener)
  for (const byte of framed('login')) {
    late.socket.write(Buffer.of(byte))
    await turn()
  }
  expect(await late.text()).toBe('done')
})

it('takes no more connections than it may, in all and from one address', async () => {
  const onListenerFailure = vi.fn()
  const listener = await listen(echo, { maxConnectionsPerAddress: 2, onListenerFailure })
  const [first, second] = [new Client(listener), new Client(listener)]
  first.send('1')
  second.send('2')
  expect([await first.text(), await second.text()]).toEqual(['1', '2'])
  const third = new Client(listener)
  expect(await third.receive()).toBeUndefined()
  expect(await new Client(listener).receive()).toBeUndefined()
  expect(onListenerFailure.mock.calls).toEqual([
    [new Error('a connection from 127.0.0.1 is closed: max.connections.per.ip is 2')],
  ])
  first.socket.destroy()
  await expect.poll(() => listener.connections.size).toBe(1)
  const fourth = new Client(listener)
  fourth.send('4')
  expect(await fourth.text()).toBe('4')
})

it('a connection that is reset does not wait for its lane', async () => {
  const listener = await listen(echo)
  const lane = requestLane(0, 2, true)
  const enter = vi.spyOn(lane, 'admit')
  opened.push(() => enter.mockRestore())
  const goOn = lane.pause()
  const client = new Client(listener)
  client.send(Buffer.of(0, 0))
  await expect.poll(() => enter.mock.calls.length).toBe(1)
  const [connection = expect.fail('no connection')] = listener.connections
  client.socket.resetAndDestroy()
  await expect.poll(() => connection.socket.closed && connection.isClosed).toBe(true)
  try {
    await expect.poll(() => listener.connections.size).toBe(0)
  } finally {
    goOn()
  }
})

it.each([
  ['gives its place up', 3, true],
  ['keeps its place with records', 0, false],
])('a client that has closed its side before a stopped lane %s', async (_, apiKey, isClosed) => {
  const listener = await listen(echo)
  opened.push(requestLane(apiKey, 2, true).pause())
  const client = new Client(listener)
  client.send(Buffer.of(0, apiKey))
  client.socket.end()
  await expect.poll(() => [...listener.connections][0]?.leaving.aborted).toBe(true)
  const [connection = expect.fail('no connection')] = listener.connections
  connection.sweep(performance.now() + 40_000)
  expect(connection.isClosed).toBe(isClosed)
})

it('a connection that is reset counts, with its frame, until its request has ended', async () => {
  const budget = new RequestMemoryPool(8 * MIB)
  const handled: { connection: Connection; end: () => void }[] = []
  const listener = await listen(
    (_, connection) => new Promise((done) => handled.push({ connection, end: () => done('none') })),
    { budget },
  )
  const client = new Client(listener)
  client.send('slow')
  await expect.poll(() => handled.length).toBe(1)
  const [{ connection, end } = expect.fail('no request')] = handled
  client.socket.resetAndDestroy()
  await expect.poll(() => connection.socket.closed && connection.isClosed).toBe(true)
  expect([listener.connections.size, budget.bytes]).toEqual([1, 4])
  end()
  await expect.poll(() => [listener.connections.size, budget.bytes]).toEqual([0, 0])
})

it('shares the connections of an address with other listeners', async () => {
  const options = { maxConnectionsPerAddress: 1, perAddress: new Map<string, number>() }
  const [one, other] = [await listen(echo, options), await listen(echo, options)]
  const first = new Client(one)
  first.send('1')
  expect(await first.text()).toBe('1')
  expect(await new Client(other).receive()).toBeUndefined()
})

it('stops after the answers in hand', async () => {
  let answer: (() => void) | undefined
  const listener = await listen(
    (frame) =>
      new Promise((resolve) => {
        answer = () => resolve({ parts: [framed(frame)] })
      }),
  )
  const idle = new Client(listener)
  const client = new Client(listener)
  client.send('in hand')
  await expect.poll(() => answer !== undefined).toBe(true)
  const closed = listener.close(5000)
  answer?.()
  expect(await client.text()).toBe('in hand')
  expect(await idle.receive()).toBeUndefined()
  client.socket.end()
  idle.socket.end()
  await closed
  await expect.poll(() => listener.connections.size).toBe(0)
  opened.splice(0)
})

it('a port that is taken is an error of the opening', async () => {
  const { port } = (await listen(echo)).address
  await expect(listen(echo, { port })).rejects.toThrow('EADDRINUSE')
})

it('keeps no descriptor of a client that vanished', async () => {
  const large = framed(Buffer.alloc(16 * MIB))
  const listener = await listen(() => ({ parts: [large] }))
  for (let i = 0; i < 20; i++) {
    const client = new Client(listener)
    client.send('data')
    await once(client.socket, 'data')
    client.socket.resetAndDestroy()
  }
  await expect.poll(() => listener.connections.size).toBe(0)
})

it('keeps nothing that a client sends after the last answer, and ends the connection in time', async () => {
  const budget = new RequestMemoryPool(8 * MIB)
  const listener = await listen((frame) => ({ parts: [framed(frame)], thenClose: true }), {
    budget,
  })
  const client = new Client(listener)
  client.send('refused')
  expect(await client.text()).toBe('refused')
  let most = 0
  while (listener.connections.size > 0) {
    client.socket.write(Buffer.alloc(65_536, 1))
    most = Math.max(most, budget.bytes)
    await turn()
  }
  expect(most).toBeLessThan(MIB)
  expect(listener.connections.size).toBe(0)
  expect(budget.bytes).toBe(0)
})

it('continues when the system fails to accept a connection', async () => {
  const failures: unknown[] = []
  const listener = await listen(echo, { onListenerFailure: (error) => failures.push(error) })
  const error = Object.assign(new Error('accept ENOBUFS'), { code: 'ENOBUFS' })
  serverOf(listener).emit('error', error)
  expect(failures).toEqual([error])
  const client = new Client(listener)
  client.send('still here')
  expect(await client.text()).toBe('still here')
})

/** What Node listens with: only it can fail so. */
function serverOf({ address }: Listener): Server {
  const { _getActiveHandles: handles } = process as unknown as {
    readonly _getActiveHandles: () => readonly unknown[]
  }
  const found = handles().find((handle): handle is Server => {
    if (!(handle instanceof Server)) return false
    const bound = handle.address()
    return typeof bound === 'object' && bound?.port === address.port
  })
  return found ?? expect.fail('no server')
}

it('sends the answers of requests that came together before it ends the connection for one of them', async () => {
  for (const how of ['close', 'throw'] as const) {
    const handler: RequestHandler = (frame) => {
      if (frame.toString() !== 'bad') return { parts: [framed(frame)] }
      if (how === 'throw') throw new Error('bad')
      return 'close'
    }
    const client = new Client(await listen(handler))
    client.socket.write(Buffer.concat(['one', 'two', 'bad', 'four'].map(framed)))
    expect([await client.text(), await client.text(), await client.text()]).toEqual([
      'one',
      'two',
      undefined,
    ])
  }
})

it('writes the answers of requests that came together at once', async () => {
  // On a busy machine the turn of the event loop could end between two of them.
  const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  const peers: Socket[] = []
  let corkedBytes = 0
  const client = new Client(
    await listen((frame, connection) => {
      peers.push(connection.socket)
      corkedBytes = Math.max(corkedBytes, connection.socket.writableLength)
      return { parts: [framed(frame)] }
    }),
  )
  client.socket.write(Buffer.concat(['one', 'two', 'end'].map(framed)))
  for (const text of ['one', 'two', 'end']) expect(await client.text()).toBe(text)
  clock.mockRestore()
  expect(corkedBytes).toBe(2 * 7)
  expect(peers.at(-1)?.writableCorked).toBe(0)
})

it('a client that has left before it is accepted asks for nothing: nobody knows where it came from', async () => {
  const asked: (string | undefined)[] = []
  const listener = await listen((frame, { socket }) => {
    asked.push(socket.remoteAddress)
    return echo(frame, {} as never)
  })
  const isReset = new Int32Array(new SharedArrayBuffer(4))
  const leaving = `
    const { connect } = require('node:net')
    const { frame, isReset, port } = require('node:worker_threads').workerData
    const socket = connect(port, '127.0.0.1', () => socket.write(frame, () => socket.resetAndDestroy()))
    socket.on('close', () => Atomics.notify(isReset, 0, Atomics.store(isReset, 0, 1)))`
  const { port } = listener.address
  const worker = new Worker(leaving, {
    eval: true,
    workerData: { frame: framed('x'), isReset, port },
  })
  opened.push(() => void worker.terminate())
  // The listener accepts nothing meanwhile.
  expect(Atomics.wait(isReset, 0, 0, 30_000)).not.toBe('timed-out')
  const next = new Client(listener)
  next.send('y')
  expect(String(await next.receive())).toBe('y')
  expect(asked).toEqual(['127.0.0.1'])
})

it('the same request has other lanes as the first of a connection, and after a large response', async () => {
  const lanes: unknown[] = []
  const client = new Client(
    await listen((_, { lane }) => ({
      parts: [framed(Buffer.alloc(lanes.push(lane) === 3 ? 200_000 : 1))],
    })),
  )
  for (let i = 0; i < 5; i++) {
    client.send('same')
    await client.receive()
  }
  expect(lanes.map((lane) => lanes.indexOf(lane))).toEqual([0, 1, 1, 3, 4])
})

it('a request that waits is hurried if so much follows it that a close would not be seen', async () => {
  const signals: AbortSignal[] = []
  const listener = await listen((frame, { leaving }) => {
    signals.push(leaving)
    return once(leaving, 'abort').then(() => ({ parts: [framed(frame)] }))
  })
  const client = new Client(listener)
  client.send('first', 'second', Buffer.alloc(200_000))
  await expect.poll(() => signals.length).toBeGreaterThan(0)
  await expect.poll(() => [...listener.connections][0]?.socket.isPaused()).toBe(true)
  for (const connection of listener.connections) connection.sweep(performance.now() + 3001)
  expect(String(await client.receive())).toBe('first')
  await expect.poll(() => signals.length).toBeGreaterThan(1)
  expect(signals[1]).not.toBe(signals[0])
})

it.each([
  ['waits for others', 10_000],
  ['is throttled', 60_000],
])('a client that has left while it %s gives its place up', async (how, afterMs) => {
  const listener = await listen((_, connection) => {
    connection.releaseFrame()
    if (how === 'waits for others') return new Promise(() => undefined)
    connection.mute(1, { after: () => () => undefined })
    return 'none'
  })
  const client = new Client(listener)
  client.send('first', 'second')
  const before = performance.now()
  client.socket.end()
  await expect.poll(() => [...listener.connections][0]?.leaving.aborted).toBe(true)
  const [connection = expect.fail('no connection')] = listener.connections
  connection.sweep(before + afterMs - 1)
  expect(connection.isClosed).toBe(false)
  connection.sweep(performance.now() + afterMs + 1)
  expect(connection.isClosed).toBe(true)
})

/** Answers with 4 KiB times the third byte. */
const sized: RequestHandler = (frame, connection) =>
  echo(Buffer.alloc(1 + 4096 * (frame[2] ?? 0)), connection)

it('a connection returns to the lane of short requests step by step', async () => {
  const lanes: unknown[] = []
  const client = new Client(await listen((frame, own) => (lanes.push(own.lane), sized(frame, own))))
  for (const size of [1, 0, 0, 0, 0, 0, 0]) {
    client.send(Buffer.of(0, 0, size))
    await client.receive()
  }
  for (const [i, bytes] of [4096, 2048, 1024, 512, 256, 128].entries())
    expect(lanes[i + 1] === requestLane(0, bytes), `${bytes}`).toBe(true)
})

it('a long answer begins in the lane of sending if that is busy', async () => {
  const listener = await listen(sized)
  const sending = SCHEDULER.lane('sending')
  const canContinue = vi.spyOn(sending, 'canContinue').mockReturnValue(false)
  const sentBytes: unknown[] = []
  const wait = vi.spyOn(sending, 'defer').mockImplementation((work) => {
    sentBytes.push([...listener.connections][0]?.socket.bytesWritten)
    work()
  })
  opened.push(
    () => canContinue.mockRestore(),
    () => wait.mockRestore(),
  )
  const client = new Client(listener)
  client.send(Buffer.of(0, 0, 100))
  expect(await client.receive()).toHaveLength(409_601)
  expect(sentBytes[0]).toBe(0)
})

it('takes no request while eight short answers wait in a socket, and continues after them', async () => {
  const handled: Connection[] = []
  const listener = await listen((frame, connection) => {
    if (handled.push(connection) === 1) connection.socket.cork()
    return echo(frame, connection)
  })
  const client = new Client(listener)
  const sent = Array.from({ length: 100 }, (_, i) => String(i))
  client.send(...sent)
  await expect.poll(() => handled[0]?.isBusy, { timeout: 20_000 }).toBe(true)
  expect(handled).toHaveLength(8)
  handled[0]?.socket.uncork()
  for (const each of sent) expect(String(await client.receive())).toBe(each)
})
