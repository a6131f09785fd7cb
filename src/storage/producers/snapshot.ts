import { crc32c } from '../../base/bytes/checksum.ts'
import { Reader } from '../../base/bytes/reader.ts'
import { closeAfter } from '../../base/close-after.ts'
import { CorruptSnapshotError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { FileSystem } from '../files/file-system.ts'
import { unshare } from '../files/hard-links.ts'

/**
 * A `.snapshot` file: what the log knows of its producers below the offset in the file's name. Big-endian.
 *
 *   version                int16    1
 *   crc                    uint32   CRC-32C of everything that follows
 *   count                  int32
 *   entries                count times, in the order of Java's HashMap: see JavaLongHashMap
 *     producerId             int64
 *     producerEpoch          int16   -1 for none
 *     lastSequence           int32   of the newest data batch; -1 for none
 *     lastOffset             int64   its last offset; -1 for none
 *     offsetDelta            int32   its last offset less its base offset
 *     timestamp              int64   its maximum, or that of the newest marker
 *     coordinatorEpoch       int32   of the newest marker; -1 for none
 *     currentTxnFirstOffset  int64   of the open transaction; -1 for none
 *
 * Kafka: storage/internals/log/ProducerStateManager.java, resources/message/ProducerSnapshot.json
 */
export interface ProducerSnapshotEntry {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly lastSequence: number
  readonly lastOffset: bigint
  readonly offsetDelta: number
  readonly timestamp: bigint
  readonly coordinatorEpoch: number
  readonly currentTxnFirstOffset: bigint
}

export const SNAPSHOT_VERSION = 1
export const SNAPSHOT_ENTRY_BYTES = 46
const CRC_POSITION = 2
const ENTRIES_POSITION = 6
/**
 * The size of the version, the CRC and the count. The bytes that the CRC covers begin with the
 * count, at `ENTRIES_POSITION`.
 */
const HEADER_BYTES = 10

/** The number of producers after which a generator that works through them yields. */
export const PRODUCERS_PER_STEP = 2000
const BYTES_PER_STEP = 1 << 20

/**
 * The largest snapshot file that is read, which is enough for more than twenty million producers.
 */
const MAX_SNAPSHOT_BYTES = 1 << 30

/**
 * Decodes the entries of a snapshot. As in Kafka, bytes after them are allowed if the checksum
 * covers them.
 * @param file the file's path, for error messages
 * @throws CorruptSnapshotError for any fault, including an unknown version
 */
export function readProducerSnapshot(bytes: Buffer, file?: string): ProducerSnapshotEntry[] {
  return [...entriesIn(bytes, file)]
}

/** The error for a snapshot that is well-formed, but does not match its stored checksum. */
export class SnapshotCrcError extends CorruptSnapshotError {
  override readonly name = 'CorruptSnapshotError'
}

/**
 * Yields the entries of a snapshot. The whole snapshot is validated before the first entry.
 * @param crc the checksum of the file, if the caller has computed it
 */
function* entriesIn(
  bytes: Buffer,
  file?: string,
  crc?: number,
): Generator<ProducerSnapshotEntry, void, void> {
  const reader = new Reader(
    bytes,
    { file, position: 0 },
    { fail: (message, place) => new CorruptSnapshotError(message, place) },
  )
  const version = reader.int16()
  if (version !== SNAPSHOT_VERSION) throw reader.error(`version ${version} is unknown`, -2)
  const stored = reader.uint32()
  const count = reader.int32()
  if (count < 0 || count * SNAPSHOT_ENTRY_BYTES > reader.remaining) {
    throw reader.error(
      `the snapshot claims ${count} entries, but only ${reader.remaining} bytes remain`,
      -4,
    )
  }
  const computed = crc ?? crc32c(bytes.subarray(ENTRIES_POSITION))
  if (stored !== computed) {
    throw new SnapshotCrcError(
      `crc differs: stored 0x${stored.toString(16)}, computed 0x${computed.toString(16)}`,
      { file, position: CRC_POSITION },
    )
  }
  for (let i = 0; i < count; i++) yield readEntry(reader)
}

function readEntry(reader: Reader): ProducerSnapshotEntry {
  return {
    producerId: reader.int64(),
    producerEpoch: reader.int16(),
    lastSequence: reader.int32(),
    lastOffset: reader.int64(),
    offsetDelta: reader.int32(),
    timestamp: reader.int64(),
    coordinatorEpoch: reader.int32(),
    currentTxnFirstOffset: reader.int64(),
  }
}

function headerOf(pieces: readonly Buffer[]): Buffer {
  const header = zeroedBuffer(HEADER_BYTES)
  const bytes = pieces.reduce((sum, { length }) => sum + length, 0)
  header.writeInt16BE(SNAPSHOT_VERSION, 0)
  header.writeInt32BE(bytes / SNAPSHOT_ENTRY_BYTES, ENTRIES_POSITION)
  let crc = crc32c(header.subarray(ENTRIES_POSITION))
  for (const piece of pieces) crc = crc32c(piece, crc)
  header.writeUInt32BE(crc, CRC_POSITION)
  return header
}

/** Encodes entries in the layout of a snapshot, without the file's header. */
export function encodeSnapshotEntries(entries: readonly ProducerSnapshotEntry[]): Buffer {
  const bytes = Buffer.allocUnsafe(entries.length * SNAPSHOT_ENTRY_BYTES)
  // A DataView writes an int64 in a fraction of the time that a Buffer takes.
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  let at = 0
  for (const entry of entries) {
    view.setBigInt64(at, entry.producerId)
    view.setInt16(at + 8, entry.producerEpoch)
    view.setInt32(at + 10, entry.lastSequence)
    view.setBigInt64(at + 14, entry.lastOffset)
    view.setInt32(at + 22, entry.offsetDelta)
    view.setBigInt64(at + 26, entry.timestamp)
    view.setInt32(at + 34, entry.coordinatorEpoch)
    view.setBigInt64(at + 38, entry.currentTxnFirstOffset)
    at += SNAPSHOT_ENTRY_BYTES
  }
  return bytes
}

/** Like {@link readProducerSnapshot}, from a file. */
export function readSnapshotFile(fileSystem: FileSystem, path: string): ProducerSnapshotEntry[] {
  return [...eachOfSnapshotFile(fileSystem, path)]
}

/** Throws what {@link readSnapshotFile} throws, without decoding all entries. */
export function checkSnapshotFile(fileSystem: FileSystem, path: string): void {
  eachOfSnapshotFile(fileSystem, path)[Symbol.iterator]().next()
}

/** Like {@link readSnapshotFile}, but decodes each entry only when it is requested. */
function eachOfSnapshotFile(fileSystem: FileSystem, path: string): Iterable<ProducerSnapshotEntry> {
  return entriesIn(fileSystem.readFile(path, MAX_SNAPSHOT_BYTES), path)
}

/**
 * Like {@link eachOfSnapshotFile}, but reads a large file in steps, and does not keep the bytes
 * that follow the entries.
 */
export function* readSnapshotInSteps(
  fileSystem: FileSystem,
  path: string,
): Generator<void, Iterable<ProducerSnapshotEntry>, void> {
  const size = fileSystem.stat(path)?.size ?? 0
  if (size <= BYTES_PER_STEP || size > MAX_SNAPSHOT_BYTES)
    return eachOfSnapshotFile(fileSystem, path)
  const piece = zeroedBuffer(BYTES_PER_STEP)
  // The file is opened for each read, because the caller may abandon the generator between steps.
  const readAt = (position: number): Buffer =>
    closeAfter(fileSystem.open(path, 'read'), (file) =>
      piece.subarray(0, file.read(piece, 0, piece.length, position)),
    )
  let read = readAt(0)
  const count = Math.max(0, piece.readInt32BE(ENTRIES_POSITION))
  const wanted = HEADER_BYTES + count * SNAPSHOT_ENTRY_BYTES
  const bytes = zeroedBuffer(wanted <= size ? wanted : HEADER_BYTES)
  let crc = 0
  let at = 0
  for (; read.length > 0; read = readAt(at)) {
    crc = crc32c(read.subarray(at === 0 ? ENTRIES_POSITION : 0), crc)
    if (at < bytes.length) read.copy(bytes, at)
    at += read.length
    yield
  }
  return entriesIn(bytes.subarray(0, at), path, crc)
}

/**
 * Writes a snapshot directly to its final path. A snapshot that a crash tears fails its checksum,
 * and the state is then rebuilt from an older one or from the log. An existing file is emptied
 * first, unlike in Kafka, which leaves the tail of a longer file in place.
 * @param pieces results of {@link encodeSnapshotEntries}
 * @param options.sync whether to return only when the file is durable
 */
export function writeSnapshotFile(
  fileSystem: FileSystem,
  path: string,
  pieces: readonly Buffer[],
  options: { readonly sync: boolean } = { sync: true },
): void {
  let file = fileSystem.open(path, 'create')
  try {
    // Truncate only a file that has content. After a truncation ext4 starts writing the file out
    // when it is closed, and the caller would wait for that.
    if (file.size() > 0) {
      file = unshare(fileSystem, path, file)
      file.truncate(0)
    }
    file.writev([headerOf(pieces), ...pieces.filter(({ length }) => length > 0)], 0)
    if (options.sync) file.sync()
  } finally {
    file.close()
  }
}
