import { CorruptObjectError } from '../../base/errors.ts'
import { type EpochEntry, LeaderEpochs, LOG_SUFFIX } from '../../storage/index.ts'
import { REQUESTS_AT_ONCE } from '../objects/store.ts'
import {
  type Candidate,
  type ChainBounds,
  chainOf,
  type Link,
  newestOf,
  validEnd,
} from './chain.ts'
import type { PartitionMetadata } from './remote-log-metadata.ts'
import { orDamage, type RemoteSegment, type SegmentFacts } from './remote-segment.ts'
import { historyOf } from './segment-files.ts'

/** Up to so many segments, all manifests take no longer than two requests do. */
const GUESSED_FROM_SEGMENTS = 2 * REQUESTS_AT_ONCE

/** What a partition directory of a broker adds to the bucket. */
export interface LocalLog {
  /** Undefined if the log directory has no checkpoint of it. */
  readonly logStartOffset: bigint | undefined
  /** The base offset of its first segment. */
  readonly firstBaseOffset: bigint
  readonly history: readonly EpochEntry[]
  readonly metadata: PartitionMetadata | undefined
}

export interface RemoteLogSource {
  /** `topic-partition` */
  readonly name: string
  /** The bucket, for messages. */
  readonly bucket: string
  /** By base offset. */
  readonly segments: readonly RemoteSegment[]
  /** Undefined if the bucket is read alone. */
  readonly local: LocalLog | undefined
}

export interface PlacedSegment extends Candidate {
  readonly remote: RemoteSegment
  readonly facts: SegmentFacts
}

/** The remote part of a partition's log. */
export interface RemoteLog extends ChainBounds {
  readonly links: readonly Link<PlacedSegment>[]
  /** All segments that could have been in the chain. */
  readonly candidates: readonly PlacedSegment[]
}

/** No segment of the bucket has some offsets of the log. */
export class RemoteGapError extends CorruptObjectError {}

/** Finds the chain from the metadata, or else from the manifests of all segments. */
export function remoteLogOf(source: RemoteLogSource): RemoteLog {
  const { segments, local } = source
  const stored = segments.filter(({ isComplete, objects }) => isComplete && objects.has(LOG_SUFFIX))
  const stateOf = ({ id = '' }: RemoteSegment): string | undefined =>
    local?.metadata?.get(id)?.state
  if (local?.metadata !== undefined) {
    const log = place(
      source,
      stored.filter((each) => stateOf(each) === 'COPY_SEGMENT_FINISHED'),
    )
    // This replica of the metadata may lag behind, and then the bucket has more.
    if (log.links.every(({ segment }) => segment !== undefined)) return log
  }
  return place(
    source,
    stored.filter((each) => stateOf(each)?.startsWith('DELETE') !== true),
  )
}

function place(
  { segments, local }: RemoteLogSource,
  readable: readonly RemoteSegment[],
): RemoteLog {
  const recorded = ({ id = '' }: RemoteSegment): SegmentFacts | undefined =>
    local?.metadata?.get(id)
  const candidates = readable.flatMap((remote, i) => {
    for (const ahead of readable.slice(i, i + REQUESTS_AT_ONCE))
      if (!recorded(ahead)) ahead.prefetch()
    const facts = recorded(remote) ?? orDamage(() => remote.facts())
    return facts instanceof CorruptObjectError ? [] : [placed(remote, facts)]
  })
  // A segment that cannot be read still shows that the log has reached its offset.
  const complete = segments.filter(({ isComplete }) => isComplete)
  const intact = new Set(candidates.map(({ remote }) => remote))
  const lastBroken = complete.findLast((each) => !intact.has(each))
  const newest = newestOf(candidates)
  const ends = [(newest?.lastOffset ?? -1n) + 1n, (lastBroken?.baseOffset ?? -1n) + 1n]
  const bounds = boundsOf(local, {
    first: complete[0],
    newest,
    endOffset: ends.reduce((a, b) => (a > b ? a : b)),
  })
  const links = chainOf(candidates, bounds)
  if (local !== undefined) return { ...bounds, links, candidates }
  // After DeleteRecords the history begins later than the bucket does.
  const known = bounds.history[0]?.startOffset ?? bounds.endOffset
  const older = links
    .flatMap(
      ({ segment, endOffset }) =>
        segment?.epochs.filter(({ startOffset }) => startOffset < endOffset) ?? [],
    )
    .filter(({ startOffset }) => startOffset < known)
  return {
    ...bounds,
    history: new LeaderEpochs([...older, ...bounds.history]).entries,
    links,
    candidates,
  }
}

function placed(remote: RemoteSegment, facts: SegmentFacts): PlacedSegment {
  const { lastOffset, epochs } = facts
  return { baseOffset: remote.baseOffset, lastOffset, epochs, remote, facts }
}

function boundsOf(
  local: LocalLog | undefined,
  bucket: {
    readonly first: RemoteSegment | undefined
    readonly newest: PlacedSegment | undefined
    readonly endOffset: bigint
  },
): ChainBounds {
  const { first, newest } = bucket
  let history = local?.history ?? []
  if (history.length === 0 && newest !== undefined) {
    const uploaded = orDamage(() => historyOf(newest.remote))
    history = uploaded instanceof CorruptObjectError ? newest.epochs : uploaded
  }
  const endOffset = local?.firstBaseOffset ?? bucket.endOffset
  // The leader epochs of a broker reach back to the log start.
  const logStartOffset =
    local?.logStartOffset ?? local?.history[0]?.startOffset ?? first?.baseOffset ?? endOffset
  return { history, logStartOffset, endOffset }
}

/** The last offset of the log that the bucket has, which may be a local one too; -1 if it has none. */
export function lastValidOffset({ candidates, history }: RemoteLog): bigint {
  return candidates.reduce((last, each) => {
    const end = validEnd(each, history, each.baseOffset)
    return end > each.baseOffset && end > last ? end - 1n : last
  }, -1n)
}

/** A chain that was made of the names of objects, without their manifests. */
export interface GuessedLog extends ChainBounds {
  readonly links: readonly Link<RemoteSegment>[]
}

/**
 * The chain of a long partition whose segments were uploaded in the order of their offsets, one for each base offset. After an unclean
 * election they usually were not. Each link must be {@link isConfirmed} before it is read.
 *
 * @returns undefined if {@link remoteLogOf} has to decide, or can do so as cheaply
 */
export function guessRemoteLog({ segments: all, local }: RemoteLogSource): GuessedLog | undefined {
  const segments = all.filter(({ isComplete }) => isComplete)
  const [first, last] = [segments[0], segments.at(-1)]
  if (
    last === undefined ||
    segments.length <= GUESSED_FROM_SEGMENTS ||
    local?.metadata !== undefined
  )
    return undefined
  const isInOrder = segments.every(({ baseOffset, modifiedMs }, i) => {
    const before = segments[i - 1]
    return (
      before === undefined || (before.baseOffset < baseOffset && before.modifiedMs <= modifiedMs)
    )
  })
  if (!isInOrder) return undefined
  const needsLast = local === undefined || local.history.length === 0
  const newest = needsLast ? orDamage(() => placed(last, last.facts())) : undefined
  if (newest instanceof CorruptObjectError) return undefined
  const bounds = boundsOf(local, { first, newest, endOffset: (newest?.lastOffset ?? 0n) + 1n })
  const from = segments.findLastIndex(({ baseOffset }) => baseOffset <= bounds.logStartOffset)
  if (from < 0 || bounds.logStartOffset >= bounds.endOffset) return undefined
  const inLog = segments.slice(from).filter(({ baseOffset }) => baseOffset < bounds.endOffset)
  const links = inLog.map((segment, i) => ({
    baseOffset: segment.baseOffset,
    endOffset: inLog[i + 1]?.baseOffset ?? bounds.endOffset,
    segment,
  }))
  return { ...bounds, links }
}

/** Whether a segment is valid throughout, and ends just where a guess has it end. */
export function isConfirmed(
  segment: RemoteSegment,
  endOffset: bigint,
  { history }: ChainBounds,
): boolean {
  const facts = orDamage(() => segment.facts())
  if (facts instanceof CorruptObjectError || facts.lastOffset + 1n !== endOffset) return false
  return validEnd(placed(segment, facts), history, segment.baseOffset) === endOffset
}

/** What is wrong with the objects of a segment, as far as that shows without reading its records. */
export function damageOf(segment: RemoteSegment): CorruptObjectError | undefined {
  return orDamage(() => {
    segment.checkObjects()
    segment.facts()
    return undefined
  })
}

/** Names the offsets of a link without a segment, and the object that should have had them, if there is one. */
export function gapError(
  source: RemoteLogSource,
  gap: Link<unknown>,
  { logStartOffset }: ChainBounds,
): RemoteGapError {
  const { name, bucket, segments, local } = source
  const isInGap = ({ baseOffset }: { readonly baseOffset: bigint }): boolean =>
    baseOffset < gap.endOffset
  const last =
    segments.findLast(({ baseOffset }) => baseOffset <= gap.baseOffset)?.baseOffset ??
    gap.baseOffset
  const [cause] = segments
    .filter((segment) => isInGap(segment) && segment.baseOffset >= last)
    .flatMap((segment) => damageOf(segment) ?? [])
  const [id] =
    [...(local?.metadata ?? [])].find(
      ([, each]) =>
        each.state === 'COPY_SEGMENT_FINISHED' &&
        isInGap(each) &&
        each.lastOffset >= gap.baseOffset,
    ) ?? []
  const reason =
    cause?.message ??
    (id === undefined
      ? `no segment in ${bucket} has them`
      : `the objects of segment ${id} are not in ${bucket}`)
  const isHead = local !== undefined && cause === undefined && gap.baseOffset <= logStartOffset
  const head =
    'they are the oldest, so retention may have deleted them since the log directory was copied, or this is not its bucket'
  return new RemoteGapError(
    `offsets ${gap.baseOffset} to ${gap.endOffset - 1n} of ${name} are missing: ${reason}`,
    {
      file: cause?.file ?? bucket,
      hint: isHead ? head : cause?.hint,
    },
  )
}
