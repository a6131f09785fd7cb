import { highest, lowest } from '../../base/collections/highest.ts'
import { bestEffort } from '../../base/machine-failure.ts'
import { parsePartitionFolder } from '../../storage/index.ts'
import type { Omission, Reporting } from '../omission.ts'
import { roomForFiles } from '../scan/held-files.ts'
import {
  type ListedPartition,
  LivePartition,
  PartitionDeletedError,
  requireFinished,
} from './live-partition.ts'
import type { PartitionPath } from './resolve-path.ts'

/** Names the files that a read needs of a partition, the most important ones first. */
export type NeededFiles = (listed: ListedPartition) => readonly string[]

export const WHOLE_LOG: NeededFiles = ({ fs }) => fs.filesOf({})

interface Entry {
  readonly live: LivePartition
  readonly topic: Topic
  /** The base offsets of the first and the last segment that were named; undefined for a whole log. */
  named: { readonly from: bigint; readonly to: bigint } | undefined
  state: 'new' | 'reading' | 'read'
}

interface Topic {
  readonly entries: Entry[]
  /** Those that are neither begun nor held. */
  readonly waiting: Set<Entry>
  /** Whether any of its partitions was still there when the first one was missed. */
  hasRest?: boolean
}

/**
 * The partitions of one answer. When the first partition of a topic is begun, the files of the others are held too, so that the
 * deletion of the topic leaves none out. If descriptors run short, the partition that is being read goes first. Close it.
 */
export class HeldTopics {
  readonly #entries = new Map<PartitionPath, Entry>()
  readonly #holding = new Set<Entry>()

  /** @param logs the named segments of one directory share its path */
  constructor(logs: readonly { partition: PartitionPath; segment?: bigint | undefined }[]) {
    const topics = new Map<string, Topic>()
    for (const { partition, segment } of logs) {
      const named = segment === undefined ? undefined : { from: segment, to: segment }
      const known = this.#entries.get(partition)
      if (known !== undefined) {
        const { from, to } = known.named ?? {}
        known.named = named && { from: lowest(named.from, from), to: highest(named.to, to) }
        continue
      }
      // A directory that was set aside goes by itself.
      const isAside = parsePartitionFolder(partition.name)?.suffix !== undefined
      const key = isAside ? partition.dir : partition.topic
      const topic = topics.get(key) ?? { entries: [], waiting: new Set() }
      const entry: Entry = { live: new LivePartition(partition), topic, named, state: 'new' }
      topics.set(key, topic)
      topic.entries.push(entry)
      topic.waiting.add(entry)
      this.#entries.set(partition, entry)
    }
  }

  static of(partitions: readonly PartitionPath[]): HeldTopics {
    return new HeldTopics(partitions.map((partition) => ({ partition })))
  }

  /** Undefined for a path that is not one of these partitions. */
  liveOf(partition: PartitionPath): LivePartition | undefined {
    return this.#entries.get(partition)?.live
  }

  /**
   * Lists a partition whose files stand still, and holds them and the rest of its topic until {@link release}.
   * Throws PartitionDeletedError, and as {@link requireFinished} does.
   */
  begin(partition: PartitionPath, needed: NeededFiles = WHOLE_LOG): ListedPartition {
    const live = this.liveOf(partition) ?? new LivePartition(partition)
    const listed = live.untilStill((it) =>
      this.hold(partition, it, it.fs.canHold ? needed(it) : []),
    )
    requireFinished(listed)
    this.holdRest(partition, needed)
    return listed
  }

  /** Holds files of a partition that is being read. Its listing is outdated afterwards if one of them has changed. */
  hold(partition: PartitionPath, listed: ListedPartition, names: readonly string[]): void {
    const entry = this.#entries.get(partition)
    if (entry === undefined) return
    if (!entry.live.hold(listed, names)) {
      for (const other of this.#holding)
        if (other !== entry && other.state !== 'reading') this.#release(other)
      entry.live.hold(listed, names)
    }
    this.#holding.add(entry)
    if (listed.fs.isOutdated) return
    entry.state = 'reading'
    entry.topic.waiting.delete(entry)
  }

  /**
   * Holds the other partitions of a topic.
   * @param onHeld is called with each whole log. If it throws, that partition is listed again in its turn.
   */
  holdRest(
    partition: PartitionPath,
    needed: NeededFiles,
    onHeld?: (listed: ListedPartition) => void,
  ): void {
    const own = this.#entries.get(partition)
    if (own?.live.listed.fs.canHold !== true) return
    for (const entry of own.topic.waiting) {
      if (roomForFiles() <= 0) return
      const { live, named } = entry
      const namesOf: NeededFiles = named ? ({ fs }) => fs.filesOf(named) : needed
      own.topic.waiting.delete(entry)
      this.#holding.add(entry)
      try {
        live.untilStill((listed) => {
          if (live.hold(listed, namesOf(listed)) && named === undefined) onHeld?.(listed)
        })
      } catch {
        // The error comes again in the turn of that partition, after the records before it.
        live.renew()
      }
    }
  }

  /** A partition is not read now. Its files stay held for another pass, unless their descriptors are needed. */
  pause(partition: PartitionPath): void {
    const entry = this.#entries.get(partition)
    if (entry?.state === 'reading') entry.state = 'read'
  }

  /** A partition needs its files no longer. */
  release(partition: PartitionPath): void {
    const entry = this.#entries.get(partition)
    if (entry === undefined) return
    entry.state = entry.state === 'new' ? 'new' : 'read'
    this.#release(entry)
    entry.topic.waiting.delete(entry)
  }

  /** Whether the answer has records of a topic, so that it is not whole without a partition that a broker has deleted. */
  isMissed(partition: PartitionPath): boolean {
    const topic = this.#entries.get(partition)?.topic
    // A partition that cannot be listed is reported in its own turn.
    const isInAnswer = ({ state, live }: Entry): boolean =>
      state !== 'new' ||
      (live.path.dir !== partition.dir && bestEffort(() => live.listed) !== undefined)
    return topic !== undefined && (topic.hasRest ??= topic.entries.some(isInAnswer))
  }

  /** Reports that a broker has deleted a partition, and throws any other error. */
  reportDeleted(partition: PartitionPath, error: unknown, { onNote, onOmission }: Reporting): void {
    if (!(error instanceof PartitionDeletedError)) throw error
    if (this.isMissed(partition)) onOmission(deletedPartition(error.file ?? partition.shown))
    else onNote(error.message)
  }

  close(): void {
    for (const { live } of this.#holding) live.release()
    this.#holding.clear()
  }

  #release(entry: Entry): void {
    this.#holding.delete(entry)
    if (entry.state !== 'new') return entry.live.release()
    entry.live.renew()
    entry.topic.waiting.add(entry)
  }
}

/** What an answer lacks without a partition that {@link HeldTopics.isMissed}. */
export function deletedPartition(shown: string): Omission {
  const text = `${shown} was deleted while it was read; its other records are left out`
  return { cause: 'overtaken', text }
}
