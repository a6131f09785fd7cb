import { dirname, join } from 'node:path'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import {
  diskFileSystem,
  type FileSystem,
  PartitionWriter,
  replaceFile,
} from '../../../src/storage/index.ts'
import { seededRandom } from '../fault-file-system.ts'

export const NOW = 1_767_225_600_000n
export const INDEX_CONFIG = { 'index.interval.bytes': '300', 'segment.index.bytes': '1200' }
const PRODUCER = { producerId: 7n, producerEpoch: 0 }

export interface ReplicaOptions {
  readonly fs?: FileSystem
  readonly segmentBytes: number
  /** The same seed gives the same batches. */
  readonly seed?: number
  readonly batches?: number
  readonly nodeId?: number
  readonly topicId?: string
  /** From this batch on, a later leader has written other values of the same size. */
  readonly divergesAt?: number
}

/** Writes a partition into a log directory that is closed cleanly, with three records in a batch, transactions, and an epoch for every 20 batches. */
export function writeReplica(dir: string, options: ReplicaOptions): string {
  const { fs = diskFileSystem, seed = 1, batches = 60, divergesAt = Infinity } = options
  const { topicId = 'ckmGzLGRTFqDZNZ2RXHV2A' } = options
  const random = seededRandom(seed)
  fs.makeDirectory(dirname(dir))
  replaceFile(fs, join(dirname(dir), '.kafka_cleanshutdown'), Buffer.alloc(0))
  const meta = `version=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\nnode.id=${options.nodeId ?? 1}\n`
  replaceFile(fs, join(dirname(dir), 'meta.properties'), Buffer.from(meta))
  const config = { ...INDEX_CONFIG, 'segment.bytes': String(options.segmentBytes) }
  const writer = PartitionWriter.open(dir, { fs, config, topicId, now: () => NOW })
  for (let i = 0; i < batches; i++) {
    const leaderEpoch = i < divergesAt ? Math.floor(i / 20) : 99
    const timestamp = NOW + BigInt(i)
    if (i % 10 === 7) {
      const marker = { type: i % 20 === 7 ? 'ABORT' : 'COMMIT', coordinatorEpoch: 0 } as const
      const bytes = buildEndTransactionMarker(marker, { ...PRODUCER, timestamp })
      writer.log.appendAsLeader(bytes, { leaderEpoch, origin: 'coordinator' })
      continue
    }
    const transaction = { ...PRODUCER, baseSequence: 3 * Math.floor(i / 10), isTransactional: true }
    const builder = new BatchBuilder(i % 10 === 2 ? transaction : {})
    for (let n = 0; n < 3; n++) {
      const key = Buffer.from(`key ${Math.floor(random() * 50)}`)
      const value = Buffer.alloc(1 + Math.floor(random() * 60), i < divergesAt ? 'a' : 'b')
      builder.append(timestamp, { key, value })
    }
    writer.log.appendAsLeader(builder.build() ?? Buffer.alloc(0), { leaderEpoch })
  }
  writer.close({ flush: true, isOnlyReplica: true })
  return dir
}

export function logsOf(dir: string, fs = diskFileSystem): string[] {
  return fs.list(dir).flatMap((name) => (name.endsWith('.log') ? join(dir, name) : []))
}

/** The bytes of all segments, one after the other. */
export function logBytes(dir: string, fs = diskFileSystem): Buffer {
  return Buffer.concat(logsOf(dir, fs).map((path) => fs.readFile(path, 2 ** 30)))
}

export interface StoredBatch {
  readonly path: string
  readonly position: number
  readonly size: number
  readonly offset: bigint
}

/** The batches of an intact partition. */
export function storedBatches(dir: string, fs = diskFileSystem): StoredBatch[] {
  const batches: StoredBatch[] = []
  for (const path of logsOf(dir, fs)) {
    const bytes = fs.readFile(path, 2 ** 30)
    for (let position = 0; position < bytes.length;) {
      const size = 12 + bytes.readInt32BE(position + 8)
      batches.push({ path, position, size, offset: bytes.readBigInt64BE(position) })
      position += size
    }
  }
  return batches
}

/** Changes the bytes of a file from a batch on. */
export function alter(
  { path, position }: StoredBatch,
  change: (bytes: Buffer) => unknown,
  fs = diskFileSystem,
): void {
  const bytes = Buffer.from(fs.readFile(path, 2 ** 30))
  change(bytes.subarray(position))
  replaceFile(fs, path, bytes)
}

export function flip(batch: StoredBatch, at = batch.size - 2, bit = 0, fs = diskFileSystem): void {
  alter(batch, (bytes) => bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << bit), at), fs)
}

/** Removes a `.log` file with its indexes and its snapshot. */
export function removeSegment(path: string, fs = diskFileSystem): void {
  for (const suffix of ['log', 'index', 'timeindex', 'txnindex', 'snapshot']) {
    fs.remove(path.replace(/log$/, suffix))
  }
}

export function nth<T>(all: readonly T[], index: number): T {
  const found = all.at(index)
  if (found === undefined) throw new Error(`there are only ${all.length}, and no number ${index}`)
  return found
}
