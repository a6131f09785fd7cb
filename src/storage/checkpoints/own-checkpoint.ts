/**
 * Encodes and parses `kafkats-checkpoint`. A partition outside a log directory has none of Kafka's
 * offset checkpoints, so it stores its offsets in this file of its own. Each line has a name and
 * numbers, and the last line has the CRC-32C of all others:
 *
 *   version          1
 *   log-start        offset
 *   cleaner          offset
 *   compacted-below  offset
 *   batch            segment position lastOffset crc      (several)
 *   recovery-point   segment position lastOffset crc
 *   indexes          offsetEntries timeEntries crc maxTimestamp offsetOfMaxTimestamp
 *   checksum         crc
 *
 * Kafka has no such file, and ignores its name. It may therefore truncate the log without updating
 * the file, which the `batch` lines reveal (storage/checkpoints/confirmed-offsets.ts).
 */
import { crc32c } from '../../base/bytes/checksum.ts'

/**
 * Identifies a batch by its place and checksum. While the batch is in that place, nobody has
 * truncated the log at or below it.
 */
export interface BatchIdentity {
  /** The base offset of the batch's segment. */
  readonly segment: bigint
  readonly position: number
  readonly lastOffset: bigint
  readonly crc: number
}

/** The indexes of a segment, as they were right after one of its batches. */
export interface IndexState {
  readonly offsetEntries: number
  readonly timeEntries: number
  /** The CRC-32C of the counted entries of both indexes. */
  readonly crc: number
  readonly maxTimestamp: { readonly timestamp: bigint; readonly offset: bigint }
}

/**
 * A recovery point inside a segment: the log and its indexes are durable up to and including
 * `batch`.
 */
export interface RecoveryPoint {
  readonly batch: BatchIdentity
  /**
   * The state of the indexes after the batch. If it is undefined, recovery begins at the start of
   * the batch's segment.
   */
  readonly indexes: IndexState | undefined
}

/**
 * The offsets in a partition's own `kafkats-checkpoint`. Each is undefined if the file has no line
 * for it.
 */
export interface OwnOffsets {
  /** The offset below which records were deleted with `deleteRecords`. */
  readonly logStartOffset?: bigint | undefined
  /** The offset at which the last complete pass of the cleaner has ended. */
  readonly cleanerOffset?: bigint | undefined
  /**
   * The offset below which the cleaner may have removed records, also in a pass that has not ended.
   */
  readonly compactedBelow?: bigint | undefined
}

export interface OwnCheckpoint extends OwnOffsets {
  /**
   * The batches that confirm the offsets. A batch that is still in its place confirms every stored
   * offset up to its end.
   */
  readonly batches: readonly BatchIdentity[]
  readonly recoveryPoint: RecoveryPoint | undefined
}

type Line = readonly [name: string, ...numbers: (bigint | number | undefined)[]]

export const MAX_OWN_CHECKPOINT_BYTES = 4096
const FORMAT = /^(version 1\n(?:[a-z-]+(?: -?\d{1,19})+\n)*)checksum (\d+)\n$/

export function encodeOwnCheckpoint(checkpoint: OwnCheckpoint): Buffer {
  const { batch, indexes } = checkpoint.recoveryPoint ?? {}
  const { timestamp, offset } = indexes?.maxTimestamp ?? {}
  const lines: Line[] = [
    ['version', 1],
    ['log-start', checkpoint.logStartOffset],
    ['cleaner', checkpoint.cleanerOffset],
    ['compacted-below', checkpoint.compactedBelow],
    ...checkpoint.batches.map((each) => batchLine('batch', each)),
    batchLine('recovery-point', batch),
    ['indexes', indexes?.offsetEntries, indexes?.timeEntries, indexes?.crc, timestamp, offset],
  ]
  const known = lines.filter((line) => !line.includes(undefined))
  const text = [...new Set(known.map((line) => `${line.join(' ')}\n`))].join('')
  return Buffer.from(`${text}checksum ${crc32c(Buffer.from(text))}\n`)
}

function batchLine(name: string, batch: BatchIdentity | undefined): Line {
  return [name, batch?.segment, batch?.position, batch?.lastOffset, batch?.crc]
}

/** Parses the file. Returns undefined if it is damaged or has another version. */
export function parseOwnCheckpoint(bytes: Buffer): OwnCheckpoint | undefined {
  // Git on Windows changes the line ends of a text file.
  const [, text, checksum] = FORMAT.exec(bytes.toString().replaceAll('\r\n', '\n')) ?? []
  if (text === undefined || crc32c(Buffer.from(text)) !== Number(checksum)) return undefined
  const lines = text.split('\n').map((line) => line.split(' '))
  const named = (wanted: string): bigint[][] =>
    lines.filter(([name]) => name === wanted).map((line) => line.slice(1).map(BigInt))
  const [batch] = named('recovery-point').map(batchOf)
  return {
    logStartOffset: named('log-start')[0]?.[0],
    cleanerOffset: named('cleaner')[0]?.[0],
    compactedBelow: named('compacted-below')[0]?.[0],
    batches: named('batch').map(batchOf),
    recoveryPoint: batch && { batch, indexes: named('indexes').map(indexesOf)[0] },
  }
}

function batchOf([segment = 0n, position = 0n, lastOffset = 0n, crc]: bigint[]): BatchIdentity {
  return { segment, position: Number(position), lastOffset, crc: Number(crc) }
}

function indexesOf([offsets, times, crc, timestamp = 0n, offset = 0n]: bigint[]): IndexState {
  return {
    offsetEntries: Number(offsets),
    timeEntries: Number(times),
    crc: Number(crc),
    maxTimestamp: { timestamp, offset },
  }
}
