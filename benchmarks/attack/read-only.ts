import { strict as assert } from 'node:assert'
import { readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { crc32, crc32c } from '../../src/bytes/checksum.ts'
import { ERROR_CODES } from '../../src/error-codes.ts'
import { BatchBuilder, buildEndTransactionMarker } from '../../src/records/batch-builder.ts'
import { ABORTED_TXN_BYTES, writeAbortedTxn } from '../../src/storage/segments/txn-index.ts'
import { type Attack, batch, createTopics, fetchOf, produceTo, range } from './attacks.ts'
import { AttackClient, frameOf } from './client.ts'
import {
  FETCH,
  INCREMENTAL_ALTER_CONFIGS,
  LIST_OFFSETS,
  PRODUCE,
  WRITE_TXN_MARKERS,
} from './exchanges.ts'

const AT_ONCE = 1000
const TOPIC = { resourceType: 2, resourceName: 't' }
const COMMIT = {
  ...{ producerEpoch: 0, transactionResult: true, coordinatorEpoch: 0, transactionVersion: 0 },
  topics: [{ name: 't', partitionIndexes: [0] }],
}

async function withTopic(port: number): Promise<AttackClient> {
  await createTopics(port, ['light', 't'])
  return AttackClient.connect(port)
}

async function alter(
  client: AttackClient,
  resource: { readonly resourceType: number; readonly resourceName: string },
  name: string,
  value: string,
): Promise<void> {
  const resources = [{ ...resource, configs: [{ name, configOperation: 0, value }] }]
  await client.call(INCREMENTAL_ALTER_CONFIGS, 1, { resources, validateOnly: false })
}

/** Gives `t` committed transactions, of each producer in turn. */
function transactions(count: number, producers: number): (port: number) => Promise<void> {
  return async (port) => {
    const client = await withTopic(port)
    const cluster = { resourceType: 4, resourceName: '' }
    await alter(client, cluster, 'transaction.partition.verification.enable', 'false')
    for (let from = 0; from < count; from += AT_ONCE) {
      const frames = range(AT_ONCE).flatMap((k) => {
        const producerId = BigInt((from + k) % producers)
        const baseSequence = Math.floor((from + k) / producers)
        const builder = new BatchBuilder({
          producerId,
          producerEpoch: 0,
          baseSequence,
          isTransactional: true,
        })
        builder.append(BigInt(Date.now()), { key: null, value: null })
        const request = produceTo([{ name: 't', records: builder.build() ?? null }])
        return [
          frameOf(PRODUCE.request, 9, { ...request, transactionalId: 'x', acks: 0 }),
          frameOf(WRITE_TXN_MARKERS.request, 1, { markers: [{ ...COMMIT, producerId }] }),
        ]
      })
      client.socket.write(Buffer.concat(frames))
      for (let k = 0; k < AT_ONCE; k++) assert.ok(await client.receive())
    }
  }
}

async function sameBatches(port: number): Promise<void> {
  const client = await withTopic(port)
  const request = produceTo([{ name: 't', records: batch(500) }])
  const frame = frameOf(PRODUCE.request, 9, { ...request, acks: 0 })
  client.socket.write(Buffer.concat(Array(300_000).fill(frame)))
  await client.call(PRODUCE, 9, request)
}

/** Begins a segment of `t`, and removes some of its files. */
async function rollAndRemove(port: number, root: string, files: RegExp): Promise<void> {
  const client = await AttackClient.connect(port)
  await alter(client, { resourceType: 2, resourceName: 't' }, 'segment.bytes', '1048576')
  const builder = new BatchBuilder()
  builder.append(1n, { key: null, value: null })
  await client.call(PRODUCE, 9, produceTo([{ name: 't', records: builder.build() ?? null }]))
  const dir = join(root, 't-0')
  for (const name of readdirSync(dir)) if (files.test(name)) rmSync(join(dir, name))
}

async function beginTransaction(port: number): Promise<void> {
  const client = await AttackClient.connect(port)
  const cluster = { resourceType: 4, resourceName: '' }
  await alter(client, cluster, 'transaction.partition.verification.enable', 'false')
  const builder = new BatchBuilder({
    producerId: 1n,
    producerEpoch: 0,
    baseSequence: 0,
    isTransactional: true,
  })
  builder.append(BigInt(Date.now()), { key: null, value: null })
  const request = produceTo([{ name: 't', records: builder.build() ?? null }])
  await client.call(PRODUCE, 9, { ...request, transactionalId: 'x' })
}

async function emptiedIndex(port: number, root: string): Promise<void> {
  await sameBatches(port)
  await rollAndRemove(port, root, /^$/)
  writeFileSync(join(root, 't-0', '00000000000000000000.index'), '')
  writeFileSync(join(root, 'recovery-point-offset-checkpoint'), '0\n1\nt 0 300001\n')
}

/** Writes a full segment of `t`, in which one transaction is open while so many are aborted. Clients would take minutes. */
function writeAborts(root: string, count: number): void {
  const timestamp = BigInt(Date.now())
  const transaction = (producerId: bigint, type: 'ABORT' | 'COMMIT'): [Buffer, Buffer] => {
    const producer = { producerId, producerEpoch: 0 }
    const builder = new BatchBuilder({ ...producer, baseSequence: 0, isTransactional: true })
    builder.append(timestamp, { key: null, value: null })
    const marker = buildEndTransactionMarker(
      { type, coordinatorEpoch: 0 },
      { ...producer, timestamp },
    )
    return [builder.build() ?? assert.fail('no batch'), marker]
  }
  const [[begin, end], aborted] = [transaction(1n, 'COMMIT'), transaction(2n, 'ABORT')]
  const log = Buffer.alloc((count + 1) * (begin.length + end.length))
  const txnindex = Buffer.alloc(count * ABORTED_TXN_BYTES)
  const entries: number[] = []
  let [offset, position] = [0, 0]
  const put = (bytes: Buffer): void => {
    if (offset % 60 === 59) entries.push(offset, position)
    bytes.copy(log, position)
    log.writeUInt32BE(offset++, position + 4)
    position += bytes.length
  }
  put(begin)
  for (let i = 0; i < count; i++) {
    const offsets = { firstOffset: BigInt(offset), lastOffset: BigInt(offset + 1) }
    writeAbortedTxn(txnindex, i * ABORTED_TXN_BYTES, {
      producerId: 2n,
      ...offsets,
      lastStableOffset: 0n,
    })
    aborted.forEach(put)
  }
  put(end)
  const timeindex = Buffer.alloc(12)
  timeindex.writeBigInt64BE(timestamp)
  const snapshot = Buffer.alloc(10)
  snapshot.writeInt16BE(1)
  snapshot.writeUInt32BE(crc32c(snapshot.subarray(6)), 2)
  const write = (base: number, files: Readonly<Record<string, Buffer | string>>): void => {
    for (const [suffix, bytes] of Object.entries(files))
      writeFileSync(join(root, 't-0', `${String(base).padStart(20, '0')}.${suffix}`), bytes)
  }
  const index = Buffer.from(Int32Array.from(entries).buffer).swap32()
  write(0, { log, index, timeindex, txnindex })
  write(offset, { log: '', index: '', timeindex: '', snapshot })
  writeFileSync(join(root, 'recovery-point-offset-checkpoint'), `0\n1\nt 0 ${offset}\n`)
}

async function abortsAndZeros(port: number, root: string): Promise<void> {
  await withTopic(port)
  writeAborts(root, 10)
  truncateSync(join(root, 't-0', `${'0'.repeat(20)}.txnindex`), 340e6)
}

/** Lets `t` be compacted, and waits until its first segment is replaced, or the time is over. */
function compacting(mostMs: number): Attack['run'] {
  return async (port, root) => {
    const path = join(root, 't-0', `${'0'.repeat(20)}.log`)
    const { ino } = statSync(path)
    await alter(await AttackClient.connect(port), TOPIC, 'cleanup.policy', 'compact')
    for (const endMs = Date.now() + mostMs; Date.now() < endMs; await sleep(200)) {
      if (statSync(path, { throwIfNoEntry: false })?.ino !== ino) return 'compacted'
    }
    return 'not compacted'
  }
}

/** Gives `t` three compressed messages of magic 1, which only old brokers took. Each holds `count` values of `bytes`. */
function oldMessages(count: number, bytes: number): (port: number, root: string) => Promise<void> {
  const timestamp = BigInt(Date.now())
  const message = (offset: number, attributes: number, value: Buffer): Buffer => {
    const all = Buffer.concat([Buffer.alloc(34), value])
    all.writeUInt32BE(offset, 4)
    all.writeInt32BE(all.length - 12, 8)
    all.set([1, attributes], 16)
    all.writeBigInt64BE(timestamp, 18)
    all.writeInt32BE(-1, 26)
    all.writeInt32BE(value.length, 30)
    all.writeUInt32BE(crc32(all.subarray(16)), 12)
    return all
  }
  return async (port, root) => {
    await withTopic(port)
    const inner = gzipSync(
      Buffer.concat(range(count).map((i) => message(i, 0, Buffer.alloc(bytes)))),
    )
    const wrappers = [1, 2, 3].map((i) => message(i * count - 1, 1, inner))
    writeFileSync(join(root, 't-0', `${'0'.repeat(20)}.log`), Buffer.concat(wrappers))
  }
}

async function fetchAndSearch(port: number, root: string): Promise<string> {
  return `${await firstFetch(1)(port, root)}, ${await searchLargest(port)}`
}

function searchLargest(port: number): Promise<string> {
  return search(port, -3n, 0)
}

async function search(port: number, timestamp: bigint, isolationLevel: number): Promise<string> {
  const client = await AttackClient.connect(port)
  const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }]
  const answer = await client.call(LIST_OFFSETS, 7, {
    replicaId: -1,
    isolationLevel,
    timeoutMs: 0,
    topics: [{ name: 't', partitions }],
  })
  return `offset ${answer?.topics[0]?.partitions[0]?.offset}`
}

/** Asks until the partition has a leader. */
function firstFetch(isolationLevel: number, fetchOffset = 0n): Attack['run'] {
  return async (port) => {
    const client = await AttackClient.connect(port)
    const startedAt = performance.now()
    for (;;) {
      const answer = await client.call(FETCH, 12, {
        ...fetchOf('t', [0], { fetchOffset }),
        isolationLevel,
      })
      const { errorCode, lastStableOffset } = answer?.responses[0]?.partitions[0] ?? {}
      if (errorCode === ERROR_CODES.NONE)
        return `stable up to ${lastStableOffset} after ${(performance.now() - startedAt).toFixed(0)} ms`
      assert.equal(errorCode, ERROR_CODES.NOT_LEADER_OR_FOLLOWER)
      await sleep(10)
    }
  }
}

/** Attacks on a broker that finds what another has left, and mostly only reads it. */
export const ATTACKS_ON_A_MOUNT: readonly Attack[] = [
  {
    name: 'a first fetch of 10,000 transactions of two producers, read-only after a kill',
    readOnly: true,
    beforeKill: transactions(10_000, 2),
    run: firstFetch(0),
  },
  {
    name: 'a first fetch of 300,000 transactions of one producer, read-only after a kill',
    readOnly: true,
    beforeKill: transactions(300_000, 1),
    run: firstFetch(0),
  },
  {
    name: 'a first fetch of committed records in 300,000 batches, read-only after a kill',
    readOnly: true,
    beforeKill: sameBatches,
    run: firstFetch(1),
  },
  {
    name: 'a search by time in 300,000 batches of one time, read-only after a kill',
    readOnly: true,
    beforeKill: sameBatches,
    run: searchLargest,
  },
  {
    name: 'a first fetch behind a snapshot of 340,000 producers, read-only after a kill',
    readOnly: true,
    beforeKill: async (port) => {
      const client = await withTopic(port)
      for (const i of range(68)) {
        const markers = range(5000).map((k) => ({ ...COMMIT, producerId: BigInt(5000 * i + k) }))
        await client.call(WRITE_TXN_MARKERS, 1, { markers })
      }
      await alter(client, { resourceType: 2, resourceName: 't' }, 'segment.ms', '1')
      await client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(10) }]))
    },
    run: firstFetch(0),
  },
  {
    name: 'a first fetch behind a snapshot that ends in 400 MB of zeros, read-only after a kill',
    readOnly: true,
    beforeKill: async (port, root) => {
      const client = await withTopic(port)
      await alter(client, { resourceType: 2, resourceName: 't' }, 'segment.ms', '1')
      for (let i = 0; i < 2; i++) {
        await client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(10) }]))
        await sleep(300)
      }
      truncateSync(join(root, 't-0', '00000000000000000001.snapshot'), 400e6)
    },
    run: firstFetch(0),
  },
  {
    name: 'a first fetch behind 300,000 batches and a damaged snapshot, read-only after a kill',
    readOnly: true,
    beforeKill: async (port, root) => {
      await sameBatches(port)
      await rollAndRemove(port, root, /snapshot$/)
      writeFileSync(join(root, 't-0', '00000000000000300001.snapshot'), 'damaged')
    },
    run: firstFetch(0),
  },
  {
    name: 'a search in a batch whose damaged size claims 200 MB, read-only',
    readOnly: true,
    beforeKill: async (port, root) => {
      const client = await withTopic(port)
      await client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(10) }]))
      const path = join(root, 't-0', `${'0'.repeat(20)}.log`)
      const bytes = readFileSync(path)
      bytes.writeInt32BE(200e6 - 12, 8)
      writeFileSync(path, bytes)
      truncateSync(path, 200e6)
    },
    run: searchLargest,
  },
  {
    name: 'a first fetch at the end of 300,000 batches without indexes, read-only after a kill',
    readOnly: true,
    beforeKill: async (port, root) => {
      await sameBatches(port)
      await rollAndRemove(port, root, /index$/)
    },
    run: firstFetch(0, 299_990n),
  },
  {
    name: 'a search for the newest of 300,000 batches without indexes, read-only after a kill',
    readOnly: true,
    beforeKill: async (port, root) => {
      await sameBatches(port)
      const client = await AttackClient.connect(port)
      await client.call(PRODUCE, 9, produceTo([{ name: 't', records: batch(10) }]))
      await rollAndRemove(port, root, /index$/)
    },
    run: searchLargest,
  },
  {
    name: 'an open transaction behind 300,000 batches without indexes, read-only after a kill',
    readOnly: true,
    beforeKill: async (port, root) => {
      await sameBatches(port)
      await beginTransaction(port)
      await rollAndRemove(port, root, /index$/)
    },
    run: firstFetch(1),
  },
  {
    name: 'a log start behind 300,000 batches without indexes and snapshots, read-only after a kill',
    readOnly: true,
    beforeKill: async (port, root) => {
      await sameBatches(port)
      await rollAndRemove(port, root, /(index|snapshot)$/)
      writeFileSync(join(root, 'log-start-offset-checkpoint'), '0\n1\nt 0 299990\n')
    },
    run: firstFetch(0, 300_001n),
  },
  {
    name: 'ListOffsets with an open transaction 300,000 batches before the log start, read-only',
    readOnly: true,
    beforeKill: async (port, root) => {
      await withTopic(port)
      await beginTransaction(port)
      await sameBatches(port)
      await rollAndRemove(port, root, /index$/)
      writeFileSync(join(root, 'log-start-offset-checkpoint'), '0\n1\nt 0 299990\n')
    },
    run: (port) => search(port, -1n, 1),
  },
  {
    name: 'a log of 300,000 batches without snapshots among 5000 others, after a kill',
    beforeKill: async (port, root) => {
      await sameBatches(port)
      await createTopics(port, ['a'], 5000)
      await rollAndRemove(port, root, /snapshot$/)
      writeFileSync(join(root, 'recovery-point-offset-checkpoint'), '0\n1\nt 0 300001\n')
    },
    run: firstFetch(0),
  },
  {
    name: 'compaction of 300,000 batches with an emptied index, after a kill',
    beforeKill: emptiedIndex,
    run: compacting(60_000),
  },
  {
    name: 'a first fetch at the end of 300,000 batches with an emptied index, after a kill',
    beforeKill: emptiedIndex,
    run: firstFetch(0, 299_990n),
  },
  {
    name: 'two million aborted transactions under a long one in an older segment, after a kill',
    beforeKill: async (port, root) => {
      await withTopic(port)
      writeAborts(root, 2_000_000)
    },
    run: firstFetch(1, 1000n),
  },
  {
    name: 'two million aborted transactions under a long one in an older segment, read-only',
    readOnly: true,
    beforeKill: async (port, root) => {
      await withTopic(port)
      writeAborts(root, 2_000_000)
    },
    run: firstFetch(1, 1000n),
  },
  {
    name: 'a transaction index that ends in 340 MB of zeros, read-only',
    readOnly: true,
    beforeKill: abortsAndZeros,
    run: async (port) => {
      const client = await AttackClient.connect(port)
      for (;;) {
        const answer = await client.call(FETCH, 12, { ...fetchOf('t', [0]), isolationLevel: 1 })
        const errorCode = answer?.responses[0]?.partitions[0]?.errorCode
        if (errorCode !== ERROR_CODES.NOT_LEADER_OR_FOLLOWER) return `error code ${errorCode}`
        await sleep(10)
      }
    },
  },
  {
    name: 'compaction with a transaction index that ends in 340 MB of zeros',
    beforeKill: abortsAndZeros,
    run: compacting(15_000),
  },
  {
    name: '2000 segments and min.compaction.lag.ms, after a kill',
    beforeKill: async (port, root) => {
      await createTopics(port, ['light'])
      await createTopics(port, ['t'], 1, { 'segment.ms': '1' })
      const client = await AttackClient.connect(port)
      const first = BigInt(Date.now() - 60_000)
      for (const i of range(2000)) {
        const builder = new BatchBuilder()
        builder.append(first + BigInt(2 * i), { key: Buffer.from('k'), value: null })
        await client.call(PRODUCE, 9, produceTo([{ name: 't', records: builder.build() ?? null }]))
      }
      writeFileSync(join(root, 'recovery-point-offset-checkpoint'), '0\n1\nt 0 1999\n')
    },
    run: async (port) => {
      const client = await AttackClient.connect(port)
      await alter(client, TOPIC, 'min.compaction.lag.ms', '1')
      await alter(client, TOPIC, 'cleanup.policy', 'compact')
      await sleep(3000)
      return 'done'
    },
  },
  {
    name: 'a log with 20,000 leader epochs among 2000 others, after a kill',
    beforeKill: async (port, root) => {
      const client = await withTopic(port)
      await createTopics(port, ['a'], 2000)
      const builder = new BatchBuilder()
      const epochs = range(20_000)
      epochs.forEach(() => builder.append(BigInt(Date.now()), { key: null, value: null }))
      await client.call(PRODUCE, 9, produceTo([{ name: 't', records: builder.build() ?? null }]))
      const lines = [0, epochs.length, ...epochs.map((epoch) => `${epoch} ${epoch}`)]
      writeFileSync(join(root, 't-0', 'leader-epoch-checkpoint'), `${lines.join('\n')}\n`)
    },
    run: firstFetch(0),
  },
  {
    name: 'old compressed messages of 200,000 small ones, fetched and searched',
    beforeKill: oldMessages(200_000, 10),
    run: fetchAndSearch,
  },
  {
    name: 'old compressed messages that unpack to 100 MB, fetched and searched, read-only',
    readOnly: true,
    beforeKill: oldMessages(100, 1_000_000),
    run: fetchAndSearch,
  },
]
