/**
 * Finds the offsets that a mirror lacks. A mirror is a log directory in which `kafkats mirror`
 * keeps a copy of a cluster. It has a gap if the cluster deleted records before they were copied,
 * or if it has lost files of its own. Its state file records some gaps, and its logs have
 * placeholder batches, which contain no records, in the others.
 */
import { dirname, join } from 'node:path'
import { highest, lowest } from '../../base/collections/highest.ts'
import { memoized, weaklyMemoized } from '../../base/collections/memoized.ts'
import { ifIntact } from '../../base/machine-failure.ts'
import { isRepartitionTopic } from '../../kafka/internal-topics/internal-topics.ts'
import { isPlaceholder } from '../../records/placeholder.ts'
import {
  isPastKeepTime,
  type LostOffsets,
  type MirroredTopicState,
  type MirrorState,
  readMirrorState,
} from '../../kafka/internal-topics/placement/mirror-state.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import {
  type FileSystem,
  isLivePartitionDir,
  logFileName,
  partitionDirName,
} from '../../storage/index.ts'
import { uncheckedHeaders } from '../scan/unchecked-headers.ts'
import { PartitionWalk, readOnlyContext } from '../scan/partition-walk.ts'
import { segmentEndOf } from '../scan/segment-probes.ts'
import type { PartitionPath } from '../locate/resolve-path.ts'
import { type Absence, type OffsetSpan, reportedPart } from './absence.ts'
import { MissingOffsets } from './missing-offsets.ts'

/** The range in which gaps are searched for. `from` is included and `to` is excluded. */
export interface GapRange {
  readonly from?: bigint | undefined
  readonly to?: bigint | undefined
  /**
   * The end of the range in time. A gap that follows a batch with this timestamp or a later one is
   * outside the range.
   */
  readonly endTimestamp?: bigint | undefined
  /**
   * Set if the caller has seen a placeholder in the range, which makes the mirror's state be read
   * again.
   */
  readonly isFilled?: true
}

const topicsOf = weaklyMemoized(
  ({ topics }: MirrorState) => new Map(topics.map((each) => [each.topic, each])),
)

/**
 * Caches the state of each mirror. The partitions of a log directory share its layout, so the state
 * is read once for all of them.
 */
const statesOf = weaklyMemoized((node: NodeLayout) =>
  memoized((logDir: string) => readMirrorState(node.fs, logDir)),
)

/**
 * Returns the state of the mirror that contains a partition, or undefined if the partition is not
 * in a mirror.
 */
export function mirrorStateOf({ logDir, node }: PartitionPath): MirrorState | undefined {
  return logDir === undefined || node === undefined ? undefined : statesOf(node)(logDir)
}

/**
 * Returns the mirror's recorded state of a partition's topic. Returns undefined outside a mirror,
 * and for a `-stray` directory, which belongs to an earlier topic.
 */
export function mirroredTopicAt(partition: PartitionPath): MirroredTopicState | undefined {
  const state = isLivePartitionDir(partition.name) ? mirrorStateOf(partition) : undefined
  return state && topicsOf(state).get(partition.topic)
}

/**
 * The offsets that an answer from a log lacks: those that its files show to be missing, and in a
 * mirror also those that the mirror has missed or lost. Code that checks or repairs files uses
 * {@link MissingOffsets} instead, because a mirror's gaps are not a fault of its files.
 */
export class OmittedOffsets extends MissingOffsets {
  readonly #partition: PartitionPath

  constructor(partition: PartitionPath) {
    super(partition)
    this.#partition = partition
  }

  override within(range: GapRange = {}): Absence[] {
    return [...super.within(range), ...this.placeholderRuns(range)]
  }

  /** A gap at the start counts until the mirror would have removed its records anyway. */
  override atStart(): Absence | undefined {
    const { fs, dir } = this.#partition
    const start = this.#startOffset
    const isKept = ({ lastOffset, timestamp }: LostOffsets, state: MirroredTopicState): boolean =>
      lastOffset + 1n >= start && !isPastKeepTime(fs, dirname(dir), state, timestamp)
    return this.#orRecorded(super.atStart(), { from: 0n, to: start, where: 'start' }, isKept)
  }

  override between({ from, to }: OffsetSpan): Absence | undefined {
    const span = { from: highest(from, this.#startOffset), to }
    return this.#orRecorded(super.between({ from, to }), { ...span, where: 'between' })
  }

  override atEnd(logEndOffset?: bigint): Absence | undefined {
    const own = super.atEnd(logEndOffset)
    if (mirrorStateOf(this.#partition) === undefined) return own
    const { fs, dir, bases } = this.expected
    const from = logEndOffset ?? segmentEndOf(fs, dir, bases.at(-1) ?? 0n)?.nextOffset
    return from === undefined ? own : this.#orRecorded(own, { from, where: 'end' })
  }

  /**
   * Returns the runs of placeholder batches that overlap a range. This reads all batch headers in
   * the range, but only in a mirror that may have gaps.
   */
  placeholderRuns(range: GapRange): Absence[] {
    const from = highest(this.#startOffset, range.from)
    if (from >= (range.to ?? from + 1n) || !this.#mayHavePlaceholders(range.isFilled === true))
      return []
    const { fs, dir } = this.#partition
    const runs: { from: bigint; to: bigint }[] = []
    const walk = (): void => {
      // `isLater` says whether the last batch with records lies at or beyond the end of the range
      // in time.
      let isLater = false
      const options = { read: 'headers', startOffset: from } as const
      for (const event of new PartitionWalk(readOnlyContext(fs, dir), options)) {
        if (event.kind !== 'batch') continue
        const { baseOffset, lastOffset, maxTimestamp } = event.batch
        const run = runs.at(-1)
        if (isPlaceholder(event.batch) && run?.to === baseOffset) run.to = lastOffset + 1n
        else if (range.to !== undefined && baseOffset >= range.to) return
        else if (!isPlaceholder(event.batch))
          isLater = range.endTimestamp !== undefined && maxTimestamp >= range.endTimestamp
        else if (!isLater) runs.push({ from: baseOffset, to: lastOffset + 1n })
      }
    }
    // Damage that stops this walk is ignored here, and is reported by the reader of the records.
    ifIntact(walk)
    const gap = { where: 'between', fate: 'lost', evidence: 'mirror' } as const
    return runs.flatMap((run) => reportedPart({ ...run, ...gap }, { from: this.#startOffset }))
  }

  /**
   * Whether placeholders in this partition may stand for records that the mirror has missed. A
   * mirror that has recorded no gap has copied its placeholders from the cluster, whose owner has
   * accepted that loss. Repartition topics are excluded, because nobody needs the records that
   * Kafka Streams deletes from them.
   */
  #mayHavePlaceholders(isSeen: boolean): boolean {
    const { fs, logDir = '', topic } = this.#partition
    const known = isRepartitionTopic(topic) ? undefined : mirrorStateOf(this.#partition)
    // The mirror may be running, and have found its first gap since the command began.
    const state = known && (isSeen ? readMirrorState(fs, logDir) : known)
    const own = state && topicsOf(state).get(topic)
    if (own === undefined) return state?.isComplete === null
    return own.lastGapTimestamp !== null || own.startTimestamp === null
  }

  get #startOffset(): bigint {
    return highest(this.expected.logStartOffset, this.expected.bases[0])
  }

  /**
   * Returns the losses that the mirror's state records within a range, merged into one absence,
   * unless the files already prove a loss or there are none. In those cases it returns `own`, the
   * verdict from the files. The state is needed because the mirror's next run removes the files
   * that prove a loss.
   */
  #orRecorded(
    own: Absence | undefined,
    { from, to, where }: Pick<Absence, 'from' | 'where'> & { readonly to?: bigint },
    counts: (offsets: LostOffsets, state: MirroredTopicState) => boolean = () => true,
  ): Absence | undefined {
    const state = own?.fate === 'lost' ? undefined : mirroredTopicAt(this.#partition)
    if (state === undefined) return own
    const [first, ...others] = (state.lostOffsets ?? [])
      .filter((each) => each.partition === this.#partition.partition && counts(each, state))
      .map(({ firstOffset, lastOffset }) => ({
        from: highest(firstOffset, from),
        to: lowest(lastOffset + 1n, to),
      }))
      .filter((span) => span.from < span.to)
    if (first === undefined) return own
    return {
      from: lowest(first.from, ...others.map((span) => span.from)),
      to: highest(first.to, ...others.map((span) => span.to)),
      where,
      fate: 'lost',
      evidence: 'mirror',
    }
  }
}

/**
 * Returns a function that says whether a loss which a mirror has recorded still exists. `recover
 * --from` brings the segment back, but does not update the mirror's state.
 */
export function stillLostIn(
  fs: FileSystem,
  logDir: string,
): (topic: string, lost: LostOffsets) => boolean {
  return (topic, { partition, firstOffset, lastOffset }) => {
    const path = join(logDir, partitionDirName(topic, partition), logFileName(firstOffset))
    const isBack = ifIntact(() => {
      for (const batch of fs.exists(path) ? uncheckedHeaders(fs, path) : [])
        return batch.baseOffset <= lastOffset && !isPlaceholder(batch)
      return false
    })
    return isBack !== true
  }
}
