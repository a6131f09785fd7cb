import { CorruptSnapshotError } from '../../base/errors.ts'
import {
  type FileSystem,
  type ProducerSnapshotEntry,
  readProducerSnapshot,
  SNAPSHOT_ENTRY_BYTES,
  SnapshotCrcError,
} from '../../storage/index.ts'
import type { FindingCode, FindingReporter } from '../../sources/finding.ts'

const HEADER_BYTES = 10
/**
 * The size of the largest snapshot that is checked, which holds about one and a half million
 * producers.
 */
const MAX_SNAPSHOT_BYTES = 64 * 1024 * 1024

/**
 * Reads a producer snapshot for `verify`, and checks its format and the consistency of its entries,
 * without the log. Returns the entries, or undefined if they cannot be read.
 * @param offset the offset in the file's name
 */
export function verifySnapshot(
  fileSystem: FileSystem,
  path: string,
  offset: bigint,
  reporter: FindingReporter,
): readonly ProducerSnapshotEntry[] | undefined {
  const report = (code: FindingCode, message: string, position?: number): void => {
    reporter.report(code, { file: path, position, offset }, message)
  }
  const size = fileSystem.stat(path)?.size ?? 0
  if (size > MAX_SNAPSHOT_BYTES) {
    report(
      'S3-not-checked',
      `a snapshot of ${size} bytes is too large to be checked against the log`,
    )
    return undefined
  }
  let entries: readonly ProducerSnapshotEntry[]
  try {
    entries = readProducerSnapshot(fileSystem.readFile(path, MAX_SNAPSHOT_BYTES), path)
  } catch (error) {
    if (!(error instanceof CorruptSnapshotError)) throw error
    const isCrc = error instanceof SnapshotCrcError
    report(isCrc ? 'S1-snapshot-crc' : 'S1-snapshot-format', error.message, error.position)
    return undefined
  }
  const length = HEADER_BYTES + entries.length * SNAPSHOT_ENTRY_BYTES
  if (size !== length) {
    const entriesText = entries.length === 1 ? '1 entry' : `${entries.length} entries`
    report('S1-snapshot-format', `the file has ${size} bytes, and ${length} with ${entriesText}`)
  }
  verifyEntries(entries, offset, report)
  return entries
}

function verifyEntries(
  entries: readonly ProducerSnapshotEntry[],
  offset: bigint,
  report: (code: FindingCode, message: string, position?: number) => void,
): void {
  const seen = new Set<bigint>()
  for (const [n, entry] of entries.entries()) {
    const wrong = (message: string): void => {
      report(
        'S4-entry',
        `producer ${entry.producerId}: ${message}`,
        HEADER_BYTES + n * SNAPSHOT_ENTRY_BYTES,
      )
    }
    if (seen.has(entry.producerId)) wrong('it has two entries')
    seen.add(entry.producerId)
    if (entry.producerId < 0n) wrong('its id is negative')
    if (entry.lastOffset >= offset)
      wrong(`its last offset ${entry.lastOffset} is not below ${offset}`)
    if (entry.currentTxnFirstOffset >= offset) {
      wrong(`its transaction begins at ${entry.currentTxnFirstOffset}, not below ${offset}`)
    }
    if (entry.offsetDelta < 0 || BigInt(entry.offsetDelta) > entry.lastOffset + 1n) {
      wrong(`its last batch spans ${entry.offsetDelta} offsets up to ${entry.lastOffset}`)
    }
    // In Kafka 0.11, a marker with a new producer epoch left its own offset and no sequence.
    const isOfMarker = entry.lastSequence < 0 && entry.lastOffset >= 0n && entry.offsetDelta === 0
    if (entry.lastSequence < 0 !== entry.lastOffset < 0n && !isOfMarker) {
      wrong(`its last sequence is ${entry.lastSequence} at offset ${entry.lastOffset}`)
    }
  }
}
