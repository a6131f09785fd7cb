/**
 * The one check of a log's last batch, for every writer that appends. Kafka does not check a log
 * that was closed, and its recovery trusts the magic and the base offset of a batch, which no
 * checksum covers. If the last batch is damaged in such a way, no read would reach the records that
 * are appended after it.
 */
import { highest } from '../../base/collections/highest.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import type { Batch } from '../../records/batch.ts'
import { MAGIC_VALUE_V2, MAX_OFFSET_DELTA } from '../../records/layout.ts'
import type { FileSystem } from '../files/file-system.ts'
import { LOG_SUFFIX, offsetsOfFiles, SWAP_SUFFIX } from '../files/names.ts'
import { findNextBatch, hasRightCrc, searchBudget } from '../segments/batch-search.ts'
import { readingContext } from '../segments/context.ts'
import { openEndWalk } from '../segments/end-walk.ts'
import type { LogWalk } from '../segments/log-walk.ts'
import { LossProof, type ProvenLoss, lossEvidenceIn } from '../segments/loss-proof.ts'
import type { UnreadableEnd } from '../segments/recovery.ts'
import { LogSegment } from '../segments/segment.ts'

/** The size of the range near the end of an unindexed segment in which a batch is searched. */
const SEARCHED_BYTES = 32 * 1024

/**
 * How much of the last batch a writer checks before it loads a log.
 * - `whole`: its header and its checksum.
 * - `header`: only the fields that Kafka's recovery would trust. A broker does not read the records
 *   of thousands of closed logs.
 * - `none`: nothing, for work that must load a log exactly as Kafka does, such as a repair.
 */
export type EndCheck = 'whole' | 'header' | 'none'

/** The bytes after the last good batch of a log. Their segment must be recovered, even if the log was closed. */
export interface DamagedEnd extends UnreadableEnd {
  /**
   * The offsets of the first damaged batch, if its checksum is right. No crash explains such
   * damage, so it is truncated only with the user's consent.
   */
  readonly lost?: ProvenLoss
}

/**
 * Checks the last segment that has any bytes, and changes nothing. Returns undefined if its end is
 * good.
 * @param names the listing of `dir`, if the caller has it
 */
export function findDamagedEnd(
  fs: FileSystem,
  dir: string,
  check: EndCheck,
  names?: readonly string[],
): DamagedEnd | undefined {
  if (check === 'none') return undefined
  const found = ifIntact(() => findInLog(fs, dir, names ?? fs.list(dir), check === 'whole'))
  // With `header`, only a batch that is damaged although its checksum is right counts.
  return check === 'whole' || found?.lost !== undefined ? found : undefined
}

function findInLog(
  fs: FileSystem,
  dir: string,
  names: readonly string[],
  checksCrc: boolean,
): DamagedEnd | undefined {
  const bases = offsetsOfFiles(names, LOG_SUFFIX).reverse()
  // With `.swap` files, only the active segment is checked, because the loader is about to replace
  // closed segments by their compacted versions.
  if (names.some((name) => name.endsWith(SWAP_SUFFIX))) bases.splice(1)
  const context = { ...readingContext(fs, dir), usesUntrimmedIndexes: true }
  for (const [at, base] of bases.entries()) {
    const segment = LogSegment.open(context, base)
    try {
      if (segment.size === 0) continue
      const proof = (): LossProof => new LossProof(fs, dir, lossEvidenceIn(names))
      const end = { dir, segment, nextBase: bases[at - 1], proof, checksCrc }
      // The headers are quick to read, but only checksums prove which batch is at fault.
      const found = findInSegment(end, 'headers')
      return found?.lost === undefined ? found : findInSegment(end, 'checked')
    } finally {
      segment.closeHandles()
    }
  }
  return undefined
}

interface LastSegment {
  readonly dir: string
  readonly segment: LogSegment
  /** The base offset of the empty segment that follows, if there is one. */
  readonly nextBase: bigint | undefined
  readonly proof: () => LossProof
  readonly checksCrc: boolean
}

/**
 * Walks the end of a segment, and returns the damage after its last good batch. A damaged batch
 * does not count if a good one follows it, because the loader finds the right log end all the same.
 * A batch whose false offsets lie above those of the last batch does count, because every read at
 * the log end would find it first.
 */
function findInSegment(end: LastSegment, read: 'headers' | 'checked'): DamagedEnd | undefined {
  const { dir, segment, nextBase, proof, checksCrc } = end
  using walk = openEndWalk(segment, { read, trustSizes: true }, true)
  if (read === 'headers') skipUnindexed(segment, walk)
  // `next` is the offset after the previous batch, and `leastNext` is what that offset would be
  // without any gaps. After a gap the offsets of a batch may be false, so only `leastNext` is
  // certain.
  let next = walk.position === 0 ? segment.baseOffset : undefined
  let leastNext = segment.baseOffset
  let damage: DamagedEnd | undefined
  // The damage to report for a batch after a gap, if the last batch turns out to begin below its
  // end.
  let ifOverlapped: DamagedEnd | undefined

  const offsetProblem = (batch: Batch): string | undefined => {
    const [first, last] = offsetsOf(batch)
    if (first < leastNext || last < first) return `do not follow ${leastNext - 1n}`
    if (nextBase !== undefined && last >= nextBase)
      return `reach into the next segment, which begins at ${nextBase}`
    const isLastAfterGap = walk.position === walk.end && first > (next ?? first)
    const claim = { baseOffset: first, lastOffset: last, maxTimestamp: batch.maxTimestamp }
    return isLastAfterGap && proof().hasDamagedBaseOffset(segment.baseOffset, claim, next ?? first)
      ? 'contradict the producer snapshot at the log end'
      : undefined
  }

  const damageAt = (position: number, reason: string, intact?: Batch): DamagedEnd => {
    const place = { segment: segment.baseOffset, position, reason }
    if (intact === undefined) return place
    const [first, last] = offsetsOf(intact)
    const firstOffset = next ?? leastNext
    const lastOffset = firstOffset + highest(0n, last - first)
    const message = `no read would reach new records of ${dir}: ${reason}`
    return { ...place, lost: { firstOffset, lastOffset, file: segment.logPath, message } }
  }

  for (let event = walk.next(); event !== undefined; event = walk.next()) {
    const { position } = event
    // No further batch can be read, so the damage reaches the end of the segment.
    if (event.kind === 'unreadable')
      return damage ?? damageAt(position, event.problem.error.message)
    const { batch } = event
    // The magic is not covered by the checksum, so a batch with a false one may still be intact as
    // format v2.
    if (event.kind === 'damaged') {
      const isIntact = hasRightCrc(segment.file, position, event.end, MAGIC_VALUE_V2)
      damage ??= damageAt(position, event.problem.error.message, isIntact ? batch : undefined)
      continue
    }
    const [first, last] = offsetsOf(batch)
    const problem = offsetProblem(batch)
    // The cases are: impossible offsets, a wrong checksum of the last batch, a last batch that
    // begins below the end of the batch after a gap, and a good batch, which clears any earlier
    // damage.
    if (problem !== undefined) {
      damage ??= damageAt(position, `a batch's offsets ${first} to ${last} ${problem}`, batch)
    } else if (checksCrc && walk.position === walk.end && !walk.isIntact(batch)) {
      damage ??= damageAt(position, 'the checksum of the last batch differs')
    } else if (ifOverlapped && walk.position === walk.end && first < (next ?? first)) {
      return ifOverlapped
    } else {
      damage = undefined
      ifOverlapped =
        first === (next ?? first)
          ? undefined
          : damageAt(
              position,
              `a batch's offsets ${first} to ${last} overlap the last batch`,
              batch,
            )
      leastNext = first === (next ?? first) ? last + 1n : leastNext + last - first + 1n
      next = last + 1n
    }
  }
  return damage
}

/**
 * Moves the walk to a batch near the end of a segment that has no index entries, as after a crash.
 * That spares a walk over the whole of a large segment.
 */
function skipUnindexed({ file, baseOffset, offsetIndex }: LogSegment, walk: LogWalk): void {
  const { position, end } = walk
  const [from, to] = [end - 2 * SEARCHED_BYTES, end - SEARCHED_BYTES]
  if (from <= position || offsetIndex.lastOffset > baseOffset) return
  const bounds = { first: baseOffset, last: baseOffset + BigInt(MAX_OFFSET_DELTA) }
  const { found } = findNextBatch(file, { from, to, end, bounds, budget: searchBudget(end - from) })
  walk.seek(found ?? position)
  // The walk must not begin at the last batch, because that batch's offsets are compared with those
  // before it.
  const isFollowed = found !== undefined && walk.advance() && walk.position < end
  walk.seek(isFollowed ? found : position)
}

/**
 * Returns the first and the last offset of a batch. For magic 0 and 1 both are the last offset,
 * because finding the first would cost a decompression.
 */
function offsetsOf(batch: Batch): readonly [bigint, bigint] {
  const { magic, lastOffset } = batch
  return [magic < MAGIC_VALUE_V2 ? lastOffset : batch.baseOffset, lastOffset]
}
