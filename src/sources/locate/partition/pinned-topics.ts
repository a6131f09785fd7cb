/**
 * Keeps the partitions of a topic readable while a running broker may delete it. To pin a file is
 * to keep it open, so that it can still be read after its deletion (sources/scan/pinned-files.ts).
 */
import { highest, lowest } from '../../../base/collections/highest.ts'
import { bestEffort } from '../../../base/machine-failure.ts'
import { parsePartitionDir } from '../../../storage/index.ts'
import type { Omission, Reporting } from '../../omission.ts'
import { roomForPins } from '../../scan/pinned-files.ts'
import {
  type ListedPartition,
  LivePartition,
  PartitionDeletedError,
  requireFinished,
} from './live-partition.ts'
import type { PartitionPath } from '../resolve-path.ts'

/**
 * Returns the names of the files of a partition that a read needs, the most important ones first.
 */
export type NeededFiles = (listed: ListedPartition) => readonly string[]

export const WHOLE_LOG: NeededFiles = ({ fs }) => fs.filesOf({})

interface Entry {
  readonly live: LivePartition
  readonly topic: Topic
  /**
   * The base offsets of the first and the last segment that the user named, both included.
   * Undefined if the whole log is read.
   */
  named: { readonly from: bigint; readonly to: bigint } | undefined
  /**
   * Whether reading has not begun (`new`), is in progress (`reading`), or is paused or finished
   * (`read`).
   */
  state: 'new' | 'reading' | 'read'
}

interface Topic {
  readonly entries: Entry[]
  /** The partitions that are neither being read nor pinned yet. */
  readonly waiting: Set<Entry>
  /**
   * Whether the answer has other records of the topic. It is determined once, when the first
   * partition is found to be deleted.
   */
  hasOtherRecords?: boolean
}

/**
 * Pins the files of the partitions that one command reads. When reading begins on the first
 * partition of a topic, the topic's other partitions are pinned too, so that a deletion of the
 * topic leaves none out. If file descriptors run short, the partition that is being read has
 * priority. The owner must close this object.
 */
export class PinnedTopics {
  readonly #entries = new Map<PartitionPath, Entry>()
  readonly #pinned = new Set<Entry>()

  /**
   * @param logs the logs or single segments to read. Segments of one directory must share the same
   * `PartitionPath` object.
   */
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
      // A directory with a suffix such as `-delete` or `-stray` does not belong to the live topic,
      // and forms a group of its own.
      const isRetired = parsePartitionDir(partition.name)?.suffix !== undefined
      const key = isRetired ? partition.dir : partition.topic
      const topic = topics.get(key) ?? { entries: [], waiting: new Set() }
      const entry: Entry = { live: new LivePartition(partition), topic, named, state: 'new' }
      topics.set(key, topic)
      topic.entries.push(entry)
      topic.waiting.add(entry)
      this.#entries.set(partition, entry)
    }
  }

  static of(partitions: readonly PartitionPath[]): PinnedTopics {
    return new PinnedTopics(partitions.map((partition) => ({ partition })))
  }

  /**
   * Returns the {@link LivePartition} that tracks a partition, or undefined if the partition was
   * not passed to the constructor.
   */
  liveOf(partition: PartitionPath): LivePartition | undefined {
    return this.#entries.get(partition)?.live
  }

  /**
   * Starts the reading of a partition, and returns a consistent listing of it. Its needed files and
   * those of the rest of its topic stay pinned until {@link release}. Throws PartitionDeletedError,
   * and the errors of {@link requireFinished}.
   */
  begin(partition: PartitionPath, needed: NeededFiles = WHOLE_LOG): ListedPartition {
    const live = this.liveOf(partition) ?? new LivePartition(partition)
    const listed = live.repeatUntilStable((it) =>
      this.pin(partition, it, it.fs.canPin ? needed(it) : []),
    )
    requireFinished(listed)
    this.pinRestOfTopic(partition, needed)
    return listed
  }

  /**
   * Pins files of a partition that is being read, and releases idle partitions if there is no room.
   * If one of the files has changed since the listing, the listing is marked as outdated.
   */
  pin(partition: PartitionPath, listed: ListedPartition, names: readonly string[]): void {
    const entry = this.#entries.get(partition)
    if (entry === undefined) return
    if (!entry.live.pin(listed, names)) {
      for (const other of this.#pinned)
        if (other !== entry && other.state !== 'reading') this.#release(other)
      entry.live.pin(listed, names)
    }
    this.#pinned.add(entry)
    if (listed.fs.isOutdated) return
    entry.state = 'reading'
    entry.topic.waiting.delete(entry)
  }

  /**
   * Pins the other partitions of the partition's topic, as far as file descriptors are available.
   * @param onPinned is called with each whole log that was pinned. If it throws, that partition is
   * listed again in its turn.
   */
  pinRestOfTopic(
    partition: PartitionPath,
    needed: NeededFiles,
    onPinned?: (listed: ListedPartition) => void,
  ): void {
    const own = this.#entries.get(partition)
    if (own?.live.listed.fs.canPin !== true) return
    for (const entry of own.topic.waiting) {
      if (roomForPins() <= 0) return
      const { live, named } = entry
      const namesOf: NeededFiles = named ? ({ fs }) => fs.filesOf(named) : needed
      own.topic.waiting.delete(entry)
      this.#pinned.add(entry)
      try {
        live.repeatUntilStable((listed) => {
          if (live.pin(listed, namesOf(listed)) && named === undefined) onPinned?.(listed)
        })
      } catch {
        // The error is ignored here. It recurs when that partition is read, after the records that
        // precede it.
        live.renew()
      }
    }
  }

  /**
   * Marks a partition as not being read at present. Its files stay pinned for a later read, unless
   * their descriptors are needed.
   */
  pause(partition: PartitionPath): void {
    const entry = this.#entries.get(partition)
    if (entry?.state === 'reading') entry.state = 'read'
  }

  /** Releases the pinned files of a partition. */
  release(partition: PartitionPath): void {
    const entry = this.#entries.get(partition)
    if (entry === undefined) return
    entry.state = entry.state === 'new' ? 'new' : 'read'
    this.#release(entry)
    entry.topic.waiting.delete(entry)
  }

  /**
   * Whether a partition that a broker has deleted leaves the answer incomplete. That is so if the
   * answer has other records of its topic.
   */
  isNeededInAnswer(partition: PartitionPath): boolean {
    const topic = this.#entries.get(partition)?.topic
    // A partition that cannot be listed is reported in its own turn.
    const isInAnswer = ({ state, live }: Entry): boolean =>
      state !== 'new' ||
      (live.path.dir !== partition.dir && bestEffort(() => live.listed) !== undefined)
    return topic !== undefined && (topic.hasOtherRecords ??= topic.entries.some(isInAnswer))
  }

  /**
   * Reports that a broker has deleted a partition: as an omission (sources/omission.ts) if that
   * leaves the answer incomplete, and otherwise as a note. Any other error is rethrown.
   */
  reportDeleted(partition: PartitionPath, error: unknown, { onNote, onOmission }: Reporting): void {
    if (!(error instanceof PartitionDeletedError)) throw error
    if (this.isNeededInAnswer(partition))
      onOmission(deletedPartitionOmission(error.file ?? partition.displayPath))
    else onNote(error.message)
  }

  close(): void {
    for (const { live } of this.#pinned) live.release()
    this.#pinned.clear()
  }

  #release(entry: Entry): void {
    this.#pinned.delete(entry)
    // A partition that was pinned only in advance is listed and pinned again later.
    if (entry.state !== 'new') return entry.live.release()
    entry.live.renew()
    entry.topic.waiting.add(entry)
  }
}

/**
 * Creates the omission for a deleted partition for which {@link PinnedTopics.isNeededInAnswer} is
 * true.
 */
export function deletedPartitionOmission(displayPath: string): Omission {
  const text = `${displayPath} was deleted while it was read; its other records are left out`
  return { cause: 'overtaken', text }
}
