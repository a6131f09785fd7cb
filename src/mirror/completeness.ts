import { join } from 'node:path'
import { CorruptBatchError, type KafkatsError } from '../base/errors.ts'
import {
  type LostOffsets,
  type MirroredTopicState,
  type MirrorState,
  readMirrorState,
  tombstonesText,
  UNKNOWN_STATE,
} from '../internal-topics/placement/mirror-state.ts'
import { namesText } from '../internal-topics/placement/notes.ts'
import { diskFileSystem, MIRROR_STATE_NAME, replaceFile } from '../storage/index.ts'
import type { MirroredTopic, MirrorFolder } from './folder.ts'
import type { MirrorCopy } from './partition.ts'

/** Kafka's default of `delete.retention.ms`. */
const DELETE_RETENTION_MS = 86_400_000

type Records = MirroredTopicState['records']

/** How far a run has come. */
export interface Progress {
  readonly copies: readonly MirrorCopy[]
  readonly isBehind: (copy: MirrorCopy) => boolean
  /** When the topics and groups that the mirror has stored were listed; undefined while that fails. */
  readonly listedMs: number | undefined
  /** Undefined until this run has asked for the groups. */
  readonly unreadGroups: MirrorState['unreadGroups'] | undefined
}

/** Keeps the account of what a mirror lacks, which `readMirrorState` reads. */
export class Completeness {
  readonly #folder: MirrorFolder
  readonly #now: () => number
  readonly #onLoss: (error: KafkatsError) => void
  readonly #topics: Map<string, MirroredTopicState>
  #state: MirrorState

  constructor(
    folder: MirrorFolder,
    mirrored: readonly string[],
    { now, onLoss }: { readonly now: () => number; readonly onLoss: (error: KafkatsError) => void },
  ) {
    this.#onLoss = onLoss
    this.#folder = folder
    this.#now = now
    this.#state = readMirrorState(diskFileSystem, folder.root) ?? UNKNOWN_STATE
    const stored = new Map(this.#state.topics.map((each) => [each.topic, each]))
    this.#topics = new Map(mirrored.map((name) => [name, stored.get(name) ?? unrecorded(name)]))
  }

  recordsOf(topic: string): Records | undefined {
    return this.#topics.get(topic)?.records
  }

  wasComplete(topic: string): boolean {
    return this.#of(topic).lastCompleteTimestamp !== null
  }

  topicsThatAre(records: Records): string[] {
    return [...this.#topics.keys()].filter((topic) => this.recordsOf(topic) === records)
  }

  /** What the cluster withholds from this run without failing it. */
  notes(): string[] {
    if (this.#topics.size === 0)
      return ['the cluster has no topics, or its ACLs hide them from the user']
    const unread = [...this.#topics.values()]
      .filter(
        ({ records, configs }) => ['complete', 'behind'].includes(records) && configs !== 'read',
      )
      .map(({ topic }) => topic)
    if (unread.length === 0) return []
    return [
      `the cluster does not describe the configs of ${namesText(unread)}, so they are not copied; unless the cluster is failing, the user needs the ACL DESCRIBE_CONFIGS`,
    ]
  }

  /**
   * Records a topic that is copied, after the folder has taken it over.
   * @param isNew the mirror did not have the topic, or had an earlier one of its name
   */
  follow({ name, settings, replicationFactor }: MirroredTopic, isNew: boolean): void {
    if (isNew)
      this.#topics.set(name, {
        ...unrecorded(name),
        startTimestamp: this.#now(),
        mayLackTombstones: false,
      })
    const before = this.#of(name)
    const hadConfigs =
      ['read', 'outdated'].includes(before.configs) ||
      (this.#folder.image.topicConfigs.get(name)?.size ?? 0) > 0
    const otherwise = hadConfigs ? 'outdated' : 'unread'
    this.#change(name, { configs: settings === undefined ? otherwise : 'read', replicationFactor })
    if (before.mayLackTombstones === null && !this.#mayBeCompacted(name))
      this.#change(name, { mayLackTombstones: false })
  }

  /** Records why a topic of the mirror is not copied. */
  leave(topic: string, records: Exclude<Records, 'complete'>): void {
    const before = this.recordsOf(topic)
    // The ACLs of a deleted topic are often deleted too.
    if (before === 'deleted' && records !== 'held') return
    const hasGap = before === 'behind' && (records === 'deleted' || records === 'held')
    this.#change(topic, { records, ...(hasGap && { lastGapTimestamp: this.#now() }) })
  }

  /** The state of a log directory that has only this topic, which is no longer copied. */
  stateAside(topic: string): MirrorState {
    this.leave(topic, 'deleted')
    const own = this.#of(topic)
    const { lastCompleteTimestamp } = own
    if (own.configs === 'unknown') return UNKNOWN_STATE
    return {
      ...this.#state,
      isComplete: lastCompleteTimestamp !== null,
      lastCompleteTimestamp,
      topics: [own],
    }
  }

  /** Records that the cluster has deleted offsets that were not copied. */
  addGap({ topic, log }: MirrorCopy): void {
    const isFirst = this.#of(topic).lastGapTimestamp === null
    this.#change(topic, { lastGapTimestamp: this.#now() })
    if (isFirst) this.#save()
    if (log.sizeInBytes > 0 && this.#mayBeCompacted(topic)) this.#missTombstones(topic)
  }

  /**
   * Judges offsets that the cluster's cleaner has removed before they were copied. A tombstone stays for
   * `delete.retention.ms`, so none was among them if the copy was at the end, or empty, within that time.
   */
  addCleaned({ topic, completeMs, emptyMs, lacksLostEnd }: MirrorCopy): void {
    const { configs, lastCompleteTimestamp, startTimestamp } = this.#of(topic)
    const inThisRun = completeMs ?? emptyMs
    // The recorded times do not hold for a copy that has lost its end since.
    const recordedMs = lacksLostEnd ? null : (lastCompleteTimestamp ?? startTimestamp)
    const sinceMs = inThisRun ?? recordedMs ?? -Infinity
    const limitMs =
      configs !== 'read' && inThisRun === undefined
        ? 0
        : Number(this.#config(topic, 'delete.retention.ms') ?? DELETE_RETENTION_MS)
    if (this.#now() - sinceMs >= limitMs) this.#missTombstones(topic)
  }

  /** Writes the account. The logs are synced first, so that it never claims more than a power loss leaves. */
  record({ copies, isBehind, listedMs, unreadGroups = this.#state.unreadGroups }: Progress): void {
    this.#folder.flush()
    let completeMs = listedMs ?? -Infinity
    const byTopic = Map.groupBy(copies, (copy) => copy.topic)
    for (const [topic, own] of byTopic) {
      const ms = own.reduce((min, copy) => Math.min(min, copy.completeMs ?? -Infinity), Infinity)
      completeMs = Math.min(completeMs, ms)
      this.#change(topic, {
        records: own.some(isBehind) ? 'behind' : 'complete',
        ...(ms > -Infinity && { lastCompleteTimestamp: ms }),
      })
    }
    const has = (records: Records): boolean => this.topicsThatAre(records).length > 0
    const isFailing = this.topicsThatAre('behind').some((topic) => !byTopic.has(topic))
    const wasComplete = completeMs > -Infinity && !has('refused') && !has('held') && !isFailing
    this.#state = {
      ...this.#state,
      isComplete: wasComplete && !has('behind'),
      ...(wasComplete && { lastCompleteTimestamp: completeMs }),
      unreadGroups,
    }
    this.#save()
  }

  /** This is stored before the records are, because no later run could find it out. */
  #missTombstones(topic: string): void {
    if (this.#of(topic).mayLackTombstones === true) return
    this.#change(topic, { mayLackTombstones: true })
    this.#save()
    this.#onLoss(missedTombstonesError(topic))
  }

  #mayBeCompacted(topic: string): boolean {
    return (
      this.#of(topic).configs !== 'read' ||
      this.#config(topic, 'cleanup.policy')?.includes('compact') === true
    )
  }

  #config(topic: string, name: string): string | undefined {
    return this.#folder.image.topicConfigs.get(topic)?.get(name)
  }

  #of(topic: string): MirroredTopicState {
    return this.#topics.get(topic) ?? unrecorded(topic)
  }

  #change(topic: string, change: Partial<MirroredTopicState>): void {
    this.#topics.set(topic, { ...this.#of(topic), ...change })
  }

  #save(): void {
    writeMirrorState(this.#folder.root, { ...this.#state, topics: [...this.#topics.values()] })
  }
}

export function writeMirrorState(root: string, state: MirrorState): void {
  const text = JSON.stringify(state, (_, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  )
  replaceFile(diskFileSystem, join(root, MIRROR_STATE_NAME), Buffer.from(`${text}\n`))
}

/**
 * Adds offsets that a closed mirror has lost to its account.
 * @returns false if they were there already
 */
export function recordLoss(root: string, topic: string, lost: LostOffsets): boolean {
  const { lostOffsets = [] } = storedTopic(root, topic) ?? {}
  const covers = ({ partition, firstOffset, lastOffset }: LostOffsets): boolean =>
    partition === lost.partition && firstOffset <= lost.firstOffset && lastOffset >= lost.lastOffset
  if (lostOffsets.some(covers)) return false
  changeStored(root, topic, {
    lastGapTimestamp: lost.timestamp,
    lostOffsets: [...lostOffsets, lost],
  })
  return true
}

/**
 * Records that a closed mirror may have missed tombstones.
 * @returns false if that was known already
 */
export function recordMissedTombstones(root: string, topic: string): boolean {
  if (storedTopic(root, topic)?.mayLackTombstones === true) return false
  changeStored(root, topic, { mayLackTombstones: true })
  return true
}

export function missedTombstonesError(topic: string): KafkatsError {
  return new CorruptBatchError(tombstonesText(topic), {
    hint: 'a new mirror has none of those keys, and misses no tombstone if it runs more often than delete.retention.ms; later runs of this one do not fail for them',
    kafkaError: undefined,
  })
}

function storedTopic(root: string, topic: string): MirroredTopicState | undefined {
  return readMirrorState(diskFileSystem, root)?.topics.find((each) => each.topic === topic)
}

/** Changes the account of a closed mirror. */
export function changeStored(
  root: string,
  topic: string,
  change: Partial<MirroredTopicState>,
): void {
  const state = readMirrorState(diskFileSystem, root) ?? UNKNOWN_STATE
  const before = state.topics.find((each) => each.topic === topic)
  const others = state.topics.filter((each) => each !== before)
  const topics = [...others, { ...(before ?? unrecorded(topic)), ...change }]
  writeMirrorState(root, { ...state, isComplete: false, topics })
}

function unrecorded(topic: string): MirroredTopicState {
  return {
    topic,
    records: 'left-out',
    startTimestamp: null,
    lastCompleteTimestamp: null,
    configs: 'unknown',
    mayLackTombstones: null,
    lastGapTimestamp: null,
  }
}
