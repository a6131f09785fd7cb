/**
 * Determines the remote part of a tiered partition's log. It gathers each remote segment's offsets
 * and leader epochs, from Kafka's remote log metadata or from the objects, and builds the chain,
 * which is the sequence of segments that makes up the log (sources/tiered/segment-chain.ts).
 */
import { CorruptObjectError } from '../../base/errors.ts'
import { type EpochEntry, LeaderEpochs, LOG_SUFFIX } from '../../storage/index.ts'
import { REQUESTS_AT_ONCE } from '../objects/store.ts'
import {
  type ChainCandidate,
  type ChainBounds,
  chainOf,
  type Link,
  newestOf,
  validEnd,
} from './segment-chain.ts'
import type { RemotePartitionMetadata } from './remote-log-metadata.ts'
import { resultOrDamage, type RemoteSegment, type SegmentFacts } from './remote-segment.ts'
import { historyOf } from './remote-files.ts'

/**
 * The number of segments above which the chain may be guessed. Up to that number, fetching all
 * manifests takes no longer than two consecutive requests.
 */
const GUESSED_FROM_SEGMENTS = 2 * REQUESTS_AT_ONCE

/** The facts that a broker's local partition directory adds to the bucket. */
export interface LocalLogFacts {
  /** The checkpointed log start offset, or undefined if the log directory has none. */
  readonly logStartOffset: bigint | undefined
  /** The base offset of the first local segment. */
  readonly firstBaseOffset: bigint
  /** The partition's leader epochs, from its `leader-epoch-checkpoint`. */
  readonly history: readonly EpochEntry[]
  readonly metadata: RemotePartitionMetadata | undefined
}

export interface RemoteLogSource {
  /** The name of the partition in the form `topic-partition`. */
  readonly name: string
  /** The name of the bucket, for messages. */
  readonly bucket: string
  /** All remote segments of the partition, sorted by base offset. */
  readonly segments: readonly RemoteSegment[]
  /** The local log, or undefined if the bucket is read without one. */
  readonly local: LocalLogFacts | undefined
}

/**
 * A remote segment whose offsets and leader epochs are known, so that it can take a place in the
 * chain.
 */
export interface PlacedSegment extends ChainCandidate {
  readonly remote: RemoteSegment
  readonly facts: SegmentFacts
}

/** The remote part of a partition's log. */
export interface RemoteLog extends ChainBounds {
  readonly links: readonly Link<PlacedSegment>[]
  /** All segments that could have been in the chain. */
  readonly candidates: readonly PlacedSegment[]
}

/** The error for offsets of the log that no segment in the bucket has. */
export class RemoteGapError extends CorruptObjectError {}

/**
 * Builds the chain from Kafka's remote log metadata if that is available and complete, and
 * otherwise from the manifests of all segments.
 */
export function remoteLogOf(source: RemoteLogSource): RemoteLog {
  const { segments, local } = source
  const stored = segments.filter(({ isComplete, objects }) => isComplete && objects.has(LOG_SUFFIX))
  const stateOf = ({ id = '' }: RemoteSegment): string | undefined =>
    local?.metadata?.get(id)?.state
  if (local?.metadata !== undefined) {
    const log = buildRemoteLog(
      source,
      stored.filter((each) => stateOf(each) === 'COPY_SEGMENT_FINISHED'),
    )
    // A gap may only mean that this replica of the metadata lags behind the bucket, so the bucket
    // is then examined.
    if (log.links.every(({ segment }) => segment !== undefined)) return log
  }
  return buildRemoteLog(
    source,
    stored.filter((each) => stateOf(each)?.startsWith('DELETE') !== true),
  )
}

function buildRemoteLog(
  { segments, local }: RemoteLogSource,
  readable: readonly RemoteSegment[],
): RemoteLog {
  const recorded = ({ id = '' }: RemoteSegment): SegmentFacts | undefined =>
    local?.metadata?.get(id)
  const candidates = readable.flatMap((remote, i) => {
    for (const ahead of readable.slice(i, i + REQUESTS_AT_ONCE))
      if (!recorded(ahead)) ahead.prefetch()
    const facts = recorded(remote) ?? resultOrDamage(() => remote.facts())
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
  // After DeleteRecords, the newest list of leader epochs begins later than the bucket does, so the
  // older epochs are taken from the segments.
  const historyStart = bounds.history[0]?.startOffset ?? bounds.endOffset
  const older = links
    .flatMap(
      ({ segment, endOffset }) =>
        segment?.epochs.filter(({ startOffset }) => startOffset < endOffset) ?? [],
    )
    .filter(({ startOffset }) => startOffset < historyStart)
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
  local: LocalLogFacts | undefined,
  bucket: {
    readonly first: RemoteSegment | undefined
    readonly newest: PlacedSegment | undefined
    readonly endOffset: bigint
  },
): ChainBounds {
  const { first, newest } = bucket
  let history = local?.history ?? []
  if (history.length === 0 && newest !== undefined) {
    const uploaded = resultOrDamage(() => historyOf(newest.remote))
    history = uploaded instanceof CorruptObjectError ? newest.epochs : uploaded
  }
  const endOffset = local?.firstBaseOffset ?? bucket.endOffset
  // Without a checkpoint, the first leader epoch gives the log start, because a broker's epochs
  // reach back to it.
  const logStartOffset =
    local?.logStartOffset ?? local?.history[0]?.startOffset ?? first?.baseOffset ?? endOffset
  return { history, logStartOffset, endOffset }
}

/**
 * Returns the last valid offset that the bucket has, or -1 if it has none. The local log may have
 * that offset too.
 */
export function lastValidOffset({ candidates, history }: RemoteLog): bigint {
  return candidates.reduce((last, each) => {
    const end = validEnd(each, history, each.baseOffset)
    return end > each.baseOffset && end > last ? end - 1n : last
  }, -1n)
}

/** A chain that was guessed from the names of the objects, without reading their manifests. */
export interface GuessedLog extends ChainBounds {
  readonly links: readonly Link<RemoteSegment>[]
}

/**
 * Guesses the chain of a long partition whose segments were uploaded in the order of their offsets,
 * one for each base offset. After an unclean election they usually were not. Each link must be
 * checked with {@link isConfirmed} before it is read.
 *
 * @returns undefined if {@link remoteLogOf} has to decide, or can do so just as cheaply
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
  const newest = needsLast ? resultOrDamage(() => placed(last, last.facts())) : undefined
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

/** Whether all offsets of a segment are valid, and it ends exactly at the guessed `endOffset`. */
export function isConfirmed(
  segment: RemoteSegment,
  endOffset: bigint,
  { history }: ChainBounds,
): boolean {
  const facts = resultOrDamage(() => segment.facts())
  if (facts instanceof CorruptObjectError || facts.lastOffset + 1n !== endOffset) return false
  return validEnd(placed(segment, facts), history, segment.baseOffset) === endOffset
}

/**
 * Returns the damage in the objects of a segment that shows without reading its records, or
 * undefined if there is none.
 */
export function remoteSegmentDamage(segment: RemoteSegment): CorruptObjectError | undefined {
  return resultOrDamage(() => {
    segment.checkObjects()
    segment.facts()
    return undefined
  })
}

/**
 * Creates the error for a gap in the chain. It names the missing offsets and, if it is known, the
 * object that should have had them.
 */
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
    .flatMap((segment) => remoteSegmentDamage(segment) ?? [])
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
