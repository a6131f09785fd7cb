/**
 * Gives mutated files to what reads them, and stops at the first input that ends in anything but a value or a KafkatsError,
 * takes more than a few CPU seconds, or makes something outside its directory be touched:
 *
 *   node test/campaigns/fuzz.ts [COUNT] [SEED]
 *
 * Of COUNT inputs (200,000 unless given) one in 20 is a directory for `verify --deep`, and one in 20 a directory that is opened
 * and read. The rest are bytes for the decoders: batches with their records in every codec and magic, transaction indexes,
 * snapshots, checkpoints. Half of the logs and snapshots get matching checksums, because readers look no further without them.
 */
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve, sep } from 'node:path'
import { setImmediate as turnOfTheLoop } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { crc32c } from '../../src/base/bytes/checksum.ts'
import { KafkatsError } from '../../src/base/errors.ts'
import { verifyPaths } from '../../src/operations/verify/run.ts'
import type { Batch } from '../../src/records/batch.ts'
import { batchesIn } from '../../src/records/batches.ts'
import * as layout from '../../src/records/layout.ts'
import { readPartitionMetadata } from '../../src/storage/checkpoints/partition-metadata.ts'
import { readCheckpoint } from '../../src/storage/checkpoints/text-checkpoint.ts'
import { diskFileSystem } from '../../src/storage/files/disk.ts'
import type { FileSystem } from '../../src/storage/files/file-system.ts'
import { OverlayFileSystem } from '../../src/storage/files/overlay-file-system.ts'
import { Log } from '../../src/storage/log/log.ts'
import { readProducerSnapshot } from '../../src/storage/producers/snapshot.ts'
import {
  ABORTED_TXN_BYTES,
  abortedTxnAt,
  ensureTxnVersion,
} from '../../src/storage/segments/txn-index.ts'
import { abortedTxnsOf } from '../support/aborted-txns.ts'

const [countText = '200000', seedText] = process.argv.slice(2)
const count = Number(countText)
const seed = seedText === undefined ? Date.now() % 2 ** 31 : Number(seedText)
const MAX_CPU_MS = 5000
const MAX_DECOMPRESSED_BYTES = 16 * 1024 * 1024
const SAMPLE_BYTES = 4096

// Recovery warns of each loss, and these logs are damaged on purpose.
process.removeAllListeners('warning')

let state = BigInt(seed)
/** A whole number from 0 up to but excluding `below`. */
function pick(below: number): number {
  state = (state * 6364136223846793005n + 1442695040888963407n) & 0xffffffffffffffffn
  return Number((state >> 33n) % BigInt(Math.max(below, 1)))
}

const oneOf = <T>(items: readonly T[]): T => items[pick(items.length)] as T

const fixtures = fileURLToPath(new URL('../../fixtures', import.meta.url))
const partitions = [
  'broker-4.1.0/payments-0',
  'broker-4.1.0/orders-gzip-0',
  'broker-4.1.0/orders-lz4-0',
  'broker-4.1.0/orders-snappy-0',
  'broker-4.1.0/orders-zstd-0',
  'broker-4.1.0/compacted-0',
  'broker-4.1.0/keyed-0',
  'crash/ledger-0',
  'legacy/v0-gzip-0',
  'legacy/v1-lz4-0',
  'legacy/v1-none-0',
  'legacy/v1-snappy-0',
]

const logDir = mkdtempSync(join(tmpdir(), 'kafkats-fuzz-'))
const inside = join(logDir, 'inside')
mkdirSync(inside)
writeFileSync(join(logDir, 'secret'), 'nobody may look at this')

/** Collected and not thrown, because a reader may catch an error and go on. */
const strayCalls: string[] = []

/** The disk, which notes each path outside the directory. */
const guarded: FileSystem = new Proxy(diskFileSystem, {
  get(target, name: keyof FileSystem) {
    const call: unknown = Reflect.get(target, name)
    if (typeof call !== 'function') return call
    return (...args: unknown[]) => {
      for (const arg of args) {
        if (typeof arg !== 'string' || !arg.includes(sep)) continue
        const path = resolve(arg)
        const isParent = name === 'stat' || name === 'exists' || name === 'list'
        if (!path.startsWith(inside) && !(isParent && path === logDir)) {
          strayCalls.push(`${name} touched ${path}`)
        }
      }
      return Reflect.apply(call, target, args) as unknown
    }
  },
})

function readRecords(batches: Iterable<Batch>): void {
  for (const batch of batches) {
    batch.isValid()
    Array.from(batch.records({ maxDecompressedBytes: MAX_DECOMPRESSED_BYTES }))
  }
}

function readTxnIndex(bytes: Buffer): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  for (let at = 0; at + ABORTED_TXN_BYTES <= bytes.length; at += ABORTED_TXN_BYTES) {
    ensureTxnVersion(view, at, { place: {}, readsWhole: false })
    abortedTxnAt(view, at)
  }
}

function asFile(bytes: Buffer): string {
  const path = join(inside, 'file')
  writeFileSync(path, bytes)
  return path
}

/** By the end of a file's name. The other indexes are read only as part of a directory. */
const DECODERS: Readonly<Record<string, (bytes: Buffer) => unknown>> = {
  '.log': (bytes) => readRecords(batchesIn(bytes)),
  '.txnindex': readTxnIndex,
  '.snapshot': readProducerSnapshot,
  'leader-epoch-checkpoint': (bytes) => readCheckpoint(guarded, asFile(bytes), 2),
  'partition.metadata': (bytes) => readPartitionMetadata(guarded, asFile(bytes)),
}

const corpus = partitions.flatMap((path) =>
  readdirSync(join(fixtures, path)).flatMap((name) => {
    const [, decode] = Object.entries(DECODERS).find(([end]) => name.endsWith(end)) ?? []
    const bytes = readFileSync(join(fixtures, path, name)).subarray(0, SAMPLE_BYTES)
    return decode === undefined ? [] : [{ name, bytes, decode }]
  }),
)

const INT32S = [0, -1, 0x7fffffff, -0x80000000, 14, 49]
const INT64S = [0n, -1n, -2n, 2n ** 31n, 2n ** 53n, 2n ** 63n - 1n, -(2n ** 63n)]

/** Bits flipped, bytes set to telling values, pieces cut, repeated or put in the place of others. */
function mutateBytes(bytes: Buffer): Buffer {
  const at = pick(bytes.length)
  switch (pick(7)) {
    case 0:
      if (bytes.length > 0) bytes[at] = (bytes[at] ?? 0) ^ (1 << pick(8))
      return bytes
    case 1:
      if (bytes.length > 0) bytes[at] = oneOf([0, 1, 0x7f, 0x80, 0xff])
      return bytes
    case 2:
      if (bytes.length >= at + 4) bytes.writeInt32BE(oneOf(INT32S), at)
      return bytes
    case 3:
      if (bytes.length >= at + 8) bytes.writeBigInt64BE(oneOf(INT64S), at)
      return bytes
    case 4:
      return bytes.subarray(0, at)
    case 5:
      return Buffer.concat([bytes.subarray(0, at), bytes.subarray(pick(at + 1))])
    default: {
      const other = oneOf(corpus).bytes
      const from = pick(other.length)
      return Buffer.concat([bytes.subarray(0, at), other.subarray(from, from + pick(200))])
    }
  }
}

/** The batches up to the first whose size or magic cannot be, as views. */
function framedBatches(bytes: Buffer): Batch[] {
  const batches: Batch[] = []
  orRefusal(() => {
    for (const batch of batchesIn(bytes)) batches.push(batch)
  })
  return batches
}

const INT32_FIELDS = [
  layout.PARTITION_LEADER_EPOCH_POSITION,
  layout.LAST_OFFSET_DELTA_POSITION,
  layout.BASE_SEQUENCE_POSITION,
  layout.RECORDS_COUNT_POSITION,
]
const INT64_FIELDS = [
  layout.OFFSET_POSITION,
  layout.BASE_TIMESTAMP_POSITION,
  layout.MAX_TIMESTAMP_POSITION,
  layout.PRODUCER_ID_POSITION,
]

/** A random position would rarely be the start of a field. */
function mutateHeader(bytes: Buffer): Buffer {
  const batches = framedBatches(bytes).filter(({ magic }) => magic === layout.MAGIC_VALUE_V2)
  if (batches.length === 0) return mutateBytes(bytes)
  const { buffer } = oneOf(batches)
  const kind = pick(5)
  if (kind < 2) buffer.writeInt32BE(oneOf(INT32S), oneOf(INT32_FIELDS))
  else if (kind < 4) buffer.writeBigInt64BE(oneOf(INT64S), oneOf(INT64_FIELDS))
  else buffer.writeUInt8(pick(0x80), layout.LOW_ATTRIBUTES_POSITION)
  return bytes
}

function matchChecksums(name: string, bytes: Buffer): void {
  if (name.endsWith('.snapshot') && bytes.length >= 6) {
    bytes.writeUInt32BE(crc32c(bytes.subarray(6)), 2)
  } else if (name.endsWith('.log')) {
    for (const batch of framedBatches(bytes)) {
      const isLegacy = batch.magic < layout.MAGIC_VALUE_V2
      const position = isLegacy ? layout.LEGACY_CRC_POSITION : layout.CRC_POSITION
      batch.buffer.writeUInt32BE(batch.computeCrc(), position)
    }
  }
}

function mutate(name: string, original: Buffer): Buffer {
  let bytes: Buffer = Buffer.from(original)
  for (let changes = 1 + pick(4); changes > 0; changes--) {
    bytes = name.endsWith('.log') && pick(2) === 0 ? mutateHeader(bytes) : mutateBytes(bytes)
  }
  if (pick(2) === 0) matchChecksums(name, bytes)
  return bytes
}

/** A copy of a partition, in which up to three files are mutated, missing, or links that lead outside. */
function mutateDir(): string {
  const dir = join(inside, 'fuzzed-0')
  const source = join(fixtures, oneOf(partitions))
  rmSync(dir, { recursive: true, force: true })
  cpSync(source, dir, { recursive: true })
  const names = readdirSync(source).sort()
  const logs = names.filter((name) => name.endsWith('.log'))
  for (let files = 1 + pick(3); files > 0; files--) {
    const name = oneOf(pick(3) === 0 ? logs : names)
    const path = join(dir, name)
    rmSync(path, { force: true })
    const kind = pick(20)
    if (kind === 0) symlinkSync(oneOf([join(logDir, 'secret'), '../../secret']), path)
    else if (kind > 2) writeFileSync(path, mutate(name, readFileSync(join(source, name))))
  }
  return dir
}

function openAndRead(dir: string): void {
  const log = Log.open(dir, {
    fs: new OverlayFileSystem(guarded),
    cleanShutdown: pick(2) === 0,
    acceptLoss: pick(2) === 0,
  })
  try {
    const { logStartOffset, logEndOffset } = log
    const offset = logStartOffset + BigInt(pick(Number(logEndOffset - logStartOffset)))
    orRefusal(() => readRecords(log.batches()))
    orRefusal(() => log.read(offset))
    orRefusal(() => abortedTxnsOf(log, offset, logEndOffset))
    orRefusal(() => log.offsetForTimestamp(oneOf([0n, 1_767_225_600_000n, 2n ** 63n - 1n])))
    orRefusal(() => log.endOffsetForEpoch(pick(3)))
  } finally {
    log.close()
  }
}

/** @returns whether it ended in a KafkatsError; any other error is thrown */
function orRefusal(work: () => unknown): boolean {
  try {
    work()
    return false
  } catch (error) {
    if (error instanceof KafkatsError) return true
    throw error
  }
}

const tally = new Map<string, { inputs: number; refused: number }>()

function survive(kind: string, input: number, work: () => unknown): void {
  const what = `input ${input} (${kind}) of seed ${seed}, in ${inside}`
  const before = process.cpuUsage()
  const counts = tally.get(kind) ?? { inputs: 0, refused: 0 }
  tally.set(kind, counts)
  counts.inputs++
  try {
    if (orRefusal(work)) counts.refused++
  } catch (error) {
    throw new Error(`${what}, ended in an unexpected error`, { cause: error })
  }
  if (strayCalls.length > 0) throw new Error(`${what}: ${strayCalls.join(', ')}`)
  const { user, system } = process.cpuUsage(before)
  const cpuMs = Math.round((user + system) / 1000)
  if (cpuMs > MAX_CPU_MS) throw new Error(`${what}, took ${cpuMs} ms of CPU time`)
}

const begin = performance.now()
for (let i = 0; i < count; i++) {
  // Buffers of native codecs are given back by the event loop.
  if (i % 50 === 0) await turnOfTheLoop()
  if (i % 20 === 0) {
    const dir = mutateDir()
    survive('open', i, () => openAndRead(dir))
  } else if (i % 20 === 1) {
    const dir = mutateDir()
    const options = { fileSystem: guarded, deep: true, onFinding: () => {} }
    survive('verify', i, () => Array.from(verifyPaths([dir], options)))
  } else {
    const { name, bytes, decode } = oneOf(corpus)
    const mutated = mutate(name, bytes)
    survive(name.replace(/^\d+/, ''), i, () => decode(mutated))
  }
}
rmSync(logDir, { recursive: true })
for (const [kind, { inputs, refused }] of tally) {
  console.log(`${kind}: ${inputs} inputs, ${refused} refused`)
}
const seconds = (performance.now() - begin) / 1000
const rss = process.resourceUsage().maxRSS / 1024
console.log(
  `${count} inputs, seed ${seed}: ${seconds.toFixed(0)} s, at most ${rss.toFixed(0)} MB resident`,
)
