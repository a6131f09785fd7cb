/**
 * Reads the batches of one segment or snapshot of the metadata log, and tells a torn end, which a
 * crash leaves, from damage.
 */
import { int64At } from '../../../base/bytes/int64.ts'
import { CorruptBatchError, type KafkatsError } from '../../../base/errors.ts'
import { isAbsenceOrDamage } from '../../../base/machine-failure.ts'
import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import type { Batch } from '../../../records/batch.ts'
import { MAGIC_VALUE_V2, MAX_OFFSET_DELTA } from '../../../records/layout.ts'
import {
  BatchScanner,
  type FileSystem,
  findNextBatch,
  type OpenFile,
  searchBudget,
  type SearchBudget,
} from '../../../storage/index.ts'
import { runToCompletion, type Steps } from '../../../base/concurrency/steps.ts'

/**
 * The size above which a batch counts as damaged, even if the file is long enough. KRaft writes
 * none above 8 MiB.
 */
const MAX_BATCH_BYTES = 16 * 1024 * 1024
/** The size of the largest batch that KRaft writes. Kafka: KafkaRaftClient.MAX_BATCH_SIZE_BYTES */
export const MAX_METADATA_BATCH_BYTES = 8 * 1024 * 1024

/** The place where a walk through a file's valid batches stopped, and the reason. */
export interface MetadataFileEnd {
  /** The offset after the last valid batch. */
  readonly endOffset: bigint
  /** The byte position after the last valid batch. */
  readonly position: number
  /**
   * The reason why the following bytes are not a valid batch, or undefined if the file ends there.
   */
  readonly fault: KafkatsError | undefined
  /**
   * Whether an intact batch follows the fault, or the search for one gave up. The fault is then
   * damage and not a torn end.
   */
  readonly isDamaged: boolean
  /** The next intact batch after the fault; undefined if none was found. */
  readonly next?: { readonly position: number; readonly offset: bigint } | undefined
}

/**
 * Returns whether a snapshot covers all the records that the damage has destroyed.
 * @param offset the snapshot's end offset, exclusive
 */
export function isCoveredBySnapshot({ endOffset, next }: MetadataFileEnd, offset: bigint): boolean {
  return endOffset < offset && (next === undefined || next.offset <= offset)
}

interface WalkOptions {
  /** The byte position of the first batch. The default is 0. */
  readonly start?: number
  /** The offset below which offsets may be missing. By default none may be missing. */
  readonly gapsBelow?: bigint
  /**
   * The limit on the search for an intact batch after damage. Calls for the same file share one
   * budget.
   */
  readonly budget?: SearchBudget
}

/**
 * Visits the batches of a segment or snapshot of `__cluster_metadata`, in bounded memory, for as
 * long as their checksums are right and their offsets have no gap. A crash can leave a file that
 * ends inside a batch, or with an incompletely written one. {@link MetadataFileEnd.isDamaged}
 * distinguishes that from other damage.
 * @param visit receives each batch, which is valid only until it returns. Its errors are passed on.
 */
export function walkMetadataFile(
  fs: FileSystem,
  path: string,
  startOffset: bigint,
  visit: (batch: Batch) => void,
  options: WalkOptions = {},
): MetadataFileEnd {
  const visitAtOnce = function* (batch: Batch): Steps<void> {
    visit(batch)
    yield
  }
  return runToCompletion(walkMetadataFileInSteps(fs, path, startOffset, visitAtOnce, options))
}

/**
 * Does the work of {@link walkMetadataFile} in steps. A batch is valid until the steps of its
 * `visit` end.
 */
export function* walkMetadataFileInSteps(
  fs: FileSystem,
  path: string,
  startOffset: bigint,
  visit: (batch: Batch) => Steps<void>,
  options: WalkOptions = {},
): Steps<MetadataFileEnd> {
  const { start = 0, gapsBelow = 0n } = options
  const file = fs.open(path, 'read')
  const { budget = searchBudget(file.size()) } = options
  const scanner = new BatchScanner(file, { start, read: 'headers' })
  try {
    let endOffset = startOffset
    for (;;) {
      const { position } = scanner
      let batch: Batch | undefined
      try {
        batch = nextValidBatch(scanner, endOffset, gapsBelow)
      } catch (error) {
        if (!isAbsenceOrDamage(error)) throw error
        return {
          endOffset,
          position,
          fault: error,
          ...classifyFault(file, position, endOffset, budget),
        }
      }
      if (batch === undefined) {
        if (position === scanner.end) {
          return { endOffset, position, fault: undefined, isDamaged: false }
        }
        const fault = new CorruptBatchError(
          `the file ends inside a batch, of which only ${scanner.end - position} bytes are present`,
          { file: path, position, offset: endOffset },
        )
        return { endOffset, position, fault, ...classifyFault(file, position, endOffset, budget) }
      }
      yield* visit(batch)
      endOffset = batch.lastOffset + 1n
    }
  } finally {
    scanner.close()
    file.close()
  }
}

/** Reads and validates the next batch. Returns undefined if no whole batch is left. */
function nextValidBatch(
  scanner: BatchScanner,
  endOffset: bigint,
  gapsBelow: bigint,
): Batch | undefined {
  const header = scanner.next()
  if (header === undefined) return undefined
  const isAfterGap = header.baseOffset > endOffset && header.baseOffset <= gapsBelow
  const expected = isAfterGap ? header.baseOffset : endOffset
  return checkedBatch(header, expected, () => scanner.whole(header))
}

/**
 * Validates a batch of metadata, which must begin at `expectedOffset`, and returns it with its
 * records.
 * @param readWhole returns the batch with all its records. It is called only if the header is
 * valid.
 * @throws CorruptBatchError
 */
export function checkedBatch(
  header: Batch,
  expectedOffset: bigint,
  readWhole: () => Batch = () => header,
): Batch {
  const fail = (message: string): CorruptBatchError => new CorruptBatchError(message, header.place)
  if (header.magic !== MAGIC_VALUE_V2)
    throw fail(`a batch of metadata has magic ${header.magic} instead of 2`)
  if (header.sizeInBytes > MAX_BATCH_BYTES) {
    throw fail(`a batch of metadata has ${header.sizeInBytes} bytes, above ${MAX_BATCH_BYTES}`)
  }
  if (header.baseOffset !== expectedOffset) {
    throw fail(`a batch begins at offset ${header.baseOffset} instead of ${expectedOffset}`)
  }
  const batch = readWhole()
  batch.ensureValid()
  if (batch.lastOffset < batch.baseOffset) {
    throw fail(`a batch at offset ${batch.baseOffset} ends at offset ${batch.lastOffset}`)
  }
  return batch
}

/**
 * Decides whether a fault is damage, by searching the rest of the file for a batch with a right
 * checksum and a later offset.
 */
function classifyFault(
  file: OpenFile,
  position: number,
  endOffset: bigint,
  budget: SearchBudget,
): Pick<MetadataFileEnd, 'isDamaged' | 'next'> {
  const end = file.size()
  const { found, searchedTo } = findNextBatch(file, {
    from: position + 1,
    end,
    bounds: { first: endOffset, last: endOffset + BigInt(MAX_OFFSET_DELTA) },
    budget,
  })
  // If the budget ran out before the end of the file, an intact batch may follow, so the file
  // counts as damaged.
  const next = found === undefined ? undefined : { position: found, offset: offsetAt(file, found) }
  return { isDamaged: found !== undefined || searchedTo < end, next }
}

function offsetAt(file: OpenFile, position: number): bigint {
  const bytes = zeroedBuffer(8)
  file.read(bytes, 0, bytes.length, position)
  return int64At(bytes, 0)
}
