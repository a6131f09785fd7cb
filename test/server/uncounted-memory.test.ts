import { once } from 'node:events'
import { createConnection, type Socket } from 'node:net'
import { Duplex, PassThrough } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { connect } from 'node:tls'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it, vi } from 'vitest'
import { OffsetStore } from '../../src/kafka/internal-topics/groups/offset-store.ts'
import { MetadataState } from '../../src/kafka/internal-topics/metadata/metadata-state.ts'
import { ProtocolWriter } from '../../src/kafka/protocol/writer.ts'
import { DecompressedOutput } from '../../src/records/decompressed-output.ts'
import { SYSTEM_CLOCK } from '../../src/server/scheduling/clock.ts'
import { ClassicGroup } from '../../src/server/groups/classic-group.ts'
import { ConsumerGroup } from '../../src/server/groups/consumer/group.ts'
import { newMember } from '../../src/server/groups/consumer/member.ts'
import { memberRecord, memberTombstones } from '../../src/server/groups/consumer/records.ts'
import { ClassicGroupMember } from '../../src/server/groups/classic-member.ts'
import { MetricsEndpoint } from '../../src/server/metrics/endpoint.ts'
import { Handshakes } from '../../src/server/network/tls/handshakes.ts'
import { SCHEDULER } from '../../src/base/concurrency/scheduler.ts'
import { FetchSessionCache, type FetchContext } from '../../src/server/replicas/fetch-session.ts'
import { transfer } from '../../src/storage/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { ManualClock } from '../support/manual-clock.ts'

setFlagsFromString('--expose-gc')
const gc = runInNewContext('gc') as () => void

const weakly = (get: () => object | undefined): WeakRef<object> =>
  new WeakRef(get() ?? expect.fail('nothing'))

async function isKept(weak: WeakRef<object>): Promise<boolean> {
  await nextTurn()
  gc()
  return weak.deref() !== undefined
}

it('a consumer group shares a list of topics until its last subscriber leaves', async () => {
  const group = new ConsumerGroup('g')
  const join = (id: string, ...topicNames: string[]): unknown =>
    group.replay(memberRecord('g', { ...newMember(id), topicNames }))
  const leave = (id: string): unknown => memberTombstones('g', id).map((each) => group.replay(each))
  join('stays')
  for (const id of ['a', 'b']) join(id, 'orders')
  const names = weakly(() => group.members.get('a')?.topicNames)
  leave('a')
  join('c', 'orders')
  leave('b')
  expect(await isKept(names)).toBe(true)
  leave('c')
  await expect.poll(() => isKept(names), { timeout: 20_000 }).toBe(false)
  expect(group.members.size).toBe(1)
})

it('a classic group lets the topics go that it has read, and reads them again', async () => {
  const clock = new ManualClock()
  const group = new ClassicGroup('g', clock)
  const metadata = new ProtocolWriter().int16(0).int32(1).string('orders').int32(-1).view()
  const identity = { memberId: 'a', groupInstanceId: null, clientId: '', clientHost: '' }
  const said = { protocolType: 'consumer', protocols: [{ name: 'range', metadata }] }
  group.add(
    new ClassicGroupMember(identity, {
      ...said,
      clock,
      rebalanceTimeoutMs: 1,
      sessionTimeoutMs: 1,
    }),
  )
  group.transitionTo('PreparingRebalance')
  group.beginGeneration()
  const topics = weakly(() => group.subscribedTopics)
  await expect.poll(() => isKept(topics), { timeout: 20_000 }).toBe(false)
  expect(group.subscribedTopics).toEqual(new Set(['orders']))
})

it('a client that leaves while its handshake waits is not kept', async () => {
  const hello = await new Promise<Buffer>((write) => {
    const client = connect({ socket: new Duplex({ read: () => undefined, write }) })
    atEndOfTest(() => void client.destroy())
  })
  const lane = SCHEDULER.lane('handshakes')
  atEndOfTest(lane.pause())
  using enter = vi.spyOn(lane, 'admit')
  const leave = async (): Promise<WeakRef<object>> => {
    const socket = new PassThrough()
    Object.assign(socket, { setNoDelay: () => undefined })
    new Handshakes({}, vi.fn(), vi.fn()).add(socket as Duplex as Socket, () => 0)
    socket.write(hello)
    await expect.poll(() => enter.mock.calls.length).toBe(1)
    await once(socket.destroy(), 'close')
    return new WeakRef(socket)
  }
  expect(await isKept(await leave())).toBe(false)
})

it('a credential keeps no more memory than its bytes', () => {
  const state = new MetadataState()
  const bytes = Buffer.from('16 bytes, pooled')
  const secrets = { salt: bytes, storedKey: bytes, serverKey: bytes }
  state.replay({
    type: 'UserScramCredentialRecord',
    value: { name: 'alice', mechanism: 1, iterations: 4096, ...secrets },
  })
  const kept = state.scramCredentials.get('alice')?.get(1) ?? expect.fail('no credential')
  expect(kept).toMatchObject(secrets)
  for (const { buffer } of [kept.salt, kept.storedKey, kept.serverKey])
    expect(buffer.byteLength).toBe(16)
})

it('a classic member of a consumer group keeps nothing of the buffer that its record was read into', () => {
  const group = new ConsumerGroup('g')
  const read = Buffer.alloc(100_000, 'a')
  const supportedProtocols = [{ name: 'range', metadata: read.subarray(0, 3) }]
  group.replay(
    memberRecord('g', { ...newMember('m'), classic: { sessionTimeoutMs: 1, supportedProtocols } }),
  )
  read.fill('b')
  const { metadata } = group.members.get('m')?.classic?.supportedProtocols[0] ?? {}
  expect([metadata?.toString(), metadata?.buffer.byteLength]).toEqual(['aaa', 3])
})

it('a waiting fetch keeps nothing that others have added to its session before that ended', async () => {
  const cache = new FetchSessionCache({ slots: 1, maxPartitions: 1, maxSessionPartitions: 1 })
  const targetOf = (partition: number) => ({
    ...{ topic: 't', topicId: '', partition, fetchOffset: 0n, partitionMaxBytes: 1 },
    ...{ currentLeaderEpoch: -1, lastFetchedEpoch: -1, logStartOffset: -1n },
  })
  const open = (sessionId: number, sessionEpoch: number, target = targetOf(0)): FetchContext =>
    cache.open({
      sessionId,
      sessionEpoch,
      usesTopicIds: false,
      targets: [target],
      forgotten: [],
    }) as FetchContext
  const { sessionId } = open(0, 0).conclude([])
  const waiting = open(sessionId, 1)
  const added = weakly(() => {
    const target = targetOf(1)
    expect(open(sessionId, 2, target)).toBe('FETCH_SESSION_ID_NOT_FOUND')
    return target
  })
  await expect.poll(() => isKept(added), { timeout: 20_000 }).toBe(false)
  expect(waiting.conclude([]).sessionId).toBe(sessionId)
})

it('a stream keeps nothing of its past transfers', async () => {
  const to = new PassThrough().resume()
  const send = async () => new WeakRef(await transfer({ to, parts: [Buffer.from('a')] }))
  const first = await send()
  await send()
  await expect.poll(() => isKept(first), { timeout: 20_000 }).toBe(false)
  to.end()
})

it('an open transaction is forgotten with the last of its groups', () => {
  const store = new OffsetStore()
  const transaction = { producerId: 1n, coordinatorPartition: 0 }
  const offset = {
    ...{ offset: 0n, leaderEpoch: -1, metadata: '', topicId: '' },
    ...{ commitTimestamp: 0n, expireTimestamp: -1n, recordOffset: 0n },
  }
  for (const group of 'ab')
    store.commitInTransaction(transaction, { group, topic: 't', partition: 0 }, offset)
  store.removeGroup('a')
  expect(store.pendingOf(transaction)).toBeDefined()
  store.removeGroup('b')
  expect(store.pendingOf(transaction)).toBeUndefined()
})

it('timers that are taken back leave nothing, whatever their delays', () => {
  gc()
  const before = process.memoryUsage().heapUsed
  for (let i = 0; i < 200_000; i++) SYSTEM_CLOCK.after(2e9 - i, () => undefined)()
  gc()
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(5e6)
})

it('a stream that unpacks in tiny pieces keeps their bytes, and not the pieces', async () => {
  const output = new DecompressedOutput(10_000, {})
  const bytes = Buffer.from(Array.from({ length: 2500 }, (_, i) => i % 251))
  const [first] = Array.from(bytes, (byte) => {
    const piece = Uint8Array.of(byte)
    output.add(piece)
    return new WeakRef(piece)
  })
  await expect.poll(() => isKept(first ?? expect.fail('none')), { timeout: 20_000 }).toBe(false)
  expect(output.join()).toEqual(bytes)
})

it('a consumer group keeps the names of topics once when a member changes its list', () => {
  const group = new ConsumerGroup('g')
  const subscribe = (length: number): void => {
    const topicNames = Array.from({ length }, (_, i) => Buffer.alloc(1000, `${i},`).toString())
    group.replay(memberRecord('g', { ...newMember('a'), topicNames }))
  }
  const [before = 0, after = 0] = [10_000, 9999].map((count) => {
    subscribe(count)
    gc()
    return process.memoryUsage().heapUsed
  })
  expect(after - before).toBeLessThan(5_000_000)
  expect(group.topicNames.size).toBe(9999)
})

it('the offsets of many groups share the names of their topics', () => {
  const store = new OffsetStore()
  const times = { commitTimestamp: 0n, expireTimestamp: -1n }
  const value = {
    ...times,
    offset: 0n,
    recordOffset: 0n,
    leaderEpoch: 0,
    metadata: '',
    topicId: '',
  }
  const [short = 0, long = 0] = [9, 249].map((length) => {
    gc()
    const before = process.memoryUsage().heapUsed
    for (let i = 0; i < 50_000; i++) {
      const topic = Buffer.alloc(length, `${i % 100},`).toString()
      store.commit({ group: `${length} ${Math.floor(i / 100)}`, topic, partition: 0 }, value)
    }
    gc()
    return process.memoryUsage().heapUsed - before
  })
  expect(long - short).toBeLessThan(6_000_000)
  expect(store.size).toBe(100_000)
})

it('a scrape does not keep the slow one that it has ended', async () => {
  const kept: WeakRef<object>[] = []
  const endpoint = await MetricsEndpoint.open({ host: '127.0.0.1', port: 0 }, () => {
    const sample = { labels: { group: 'g'.repeat(100_000) }, value: 1 }
    kept.push(new WeakRef(sample))
    const samples = Array.from({ length: 10_000 }, () => sample)
    return Promise.resolve([{ name: 'x', help: '', type: 'gauge', samples }])
  })
  atEndOfTest(() => endpoint.close())
  using now = vi.spyOn(performance, 'now')
  for (const ms of [0, 0, 0, 10_001]) {
    now.mockReturnValue(ms)
    const socket = createConnection(endpoint.address).on('error', () => undefined)
    atEndOfTest(() => void socket.destroy())
    socket.write('GET /metrics HTTP/1.1\r\nhost: x\r\n\r\n')
    await once(socket, 'readable')
  }
  await expect.poll(() => Promise.all(kept.map(isKept))).toEqual([false, true, true, true])
})
