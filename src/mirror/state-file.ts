/**
 * Keeps the state file of a mirror, which records for each topic how complete its copy is, and
 * which losses of records the user has not yet been told about.
 */
import { join } from 'node:path'
import { CorruptBatchError, type KafkatsError } from '../base/errors.ts'
import { bestEffort } from '../base/machine-failure.ts'
import {
  type MirroredTopicState,
  type MirrorState,
  readMirrorState,
  UNKNOWN_STATE,
  type UnreportedLoss,
} from '../kafka/internal-topics/placement/mirror-state.ts'
import { diskFileSystem, lockLogDir, MIRROR_STATE_NAME, replaceFile } from '../storage/index.ts'

/** A partial update of a `T`. A field that is given as undefined is removed. */
type Change<T> = { readonly [Name in keyof T]?: T[Name] | undefined }

export interface MirrorStateFileOptions {
  /**
   * Whether the run stops at the end of the topics (`--once`). Such a run fails with its losses, so
   * they need no note.
   */
  readonly once: boolean
  readonly onNote: (text: string) => void
}

/**
 * The state file of a mirror whose directory the caller has locked. Changes stay in memory until
 * `save`.
 *
 * A loss is stored in the same write as its evidence, and stays in the file until a run has failed
 * with it, so that no crash lets it pass unreported.
 */
export class MirrorStateFile {
  readonly #logDir: string
  readonly #options: MirrorStateFileOptions
  readonly #topics: Map<string, MirroredTopicState>
  #state: MirrorState

  constructor(logDir: string, options: MirrorStateFileOptions) {
    this.#logDir = logDir
    this.#options = options
    this.#state = readMirrorState(diskFileSystem, logDir) ?? UNKNOWN_STATE
    this.#topics = new Map(this.#state.topics.map((each) => [each.topic, each]))
  }

  get state(): MirrorState {
    return { ...this.#state, topics: [...this.#topics.values()] }
  }

  topicState(topic: string): MirroredTopicState {
    return this.#topics.get(topic) ?? defaultTopicState(topic)
  }

  /**
   * Makes these topics the only ones in the state. A topic that is already there keeps its entry.
   */
  setTopics(topics: readonly string[]): void {
    const states = topics.map((topic) => this.topicState(topic))
    this.#topics.clear()
    for (const each of states) this.#topics.set(each.topic, each)
  }

  /** Discards the state of an earlier copy of the topic. */
  reset(topic: string): void {
    this.#topics.set(topic, defaultTopicState(topic))
  }

  change(topic: string, change: Change<MirroredTopicState>): void {
    this.#topics.set(topic, { ...this.topicState(topic), ...change } as MirroredTopicState)
  }

  /**
   * Stores that a partition may have missed tombstones, so that its keys must be compared with the
   * cluster's. The file is written at once, because no later run could find that out.
   */
  markMayLackTombstones(topic: string, partition: number): void {
    const { mayLackTombstones, uncheckedPartitions } = this.topicState(topic)
    // An undefined list means that all partitions are unchecked, so it stays undefined.
    const alreadyUnchecked = mayLackTombstones === false ? [] : uncheckedPartitions
    if (mayLackTombstones === true && alreadyUnchecked?.includes(partition) !== false) return
    this.change(topic, {
      mayLackTombstones: true,
      uncheckedPartitions: alreadyUnchecked && [...alreadyUnchecked, partition],
    })
    this.save({ isComplete: false })
  }

  /**
   * Stores a loss that no run can repair, together with all unsaved changes. Only a topic's first
   * unreported loss is kept; later ones become notes.
   */
  addLoss(loss: UnreportedLoss): void {
    const { unreportedLosses = [] } = this.#state
    const isFirst = !unreportedLosses.some(({ topic }) => topic === loss.topic)
    this.save({
      isComplete: false,
      unreportedLosses: isFirst ? [...unreportedLosses, loss] : unreportedLosses,
    })
    if (!isFirst || !this.#options.once) this.#options.onNote(lossText(loss))
  }

  save(change: Change<MirrorState> = {}): void {
    const isComplete = this.#state.isComplete ?? false
    this.#state = { ...this.#state, isComplete, ...change } as MirrorState
    writeMirrorState(this.#logDir, this.state)
  }
}

export function writeMirrorState(logDir: string, state: MirrorState): void {
  const text = JSON.stringify(state, (_, value: unknown) =>
    typeof value === 'bigint' ? String(value) : value,
  )
  replaceFile(diskFileSystem, join(logDir, MIRROR_STATE_NAME), Buffer.from(`${text}\n`))
}

/**
 * Returns the error with which a run ends if the closed mirror has unreported losses, or undefined
 * if it has none. The error describes the first loss, and the others become notes. The losses are
 * then removed from the state file, unless a signal has ended the run.
 */
export function takeLosses(
  logDir: string,
  {
    onNote,
    signal,
  }: Pick<MirrorStateFileOptions, 'onNote'> & { readonly signal: AbortSignal | undefined },
): KafkatsError | undefined {
  const [first, ...others] = readMirrorState(diskFileSystem, logDir)?.unreportedLosses ?? []
  if (first === undefined) return undefined
  for (const each of others) onNote(lossText(each))
  // If the file cannot be written, the next run reports the losses again.
  if (signal?.aborted !== true) bestEffort(() => forgetLosses(logDir, 1 + others.length))
  const hint = `${first.hint}; later runs do not fail for this`
  return new CorruptBatchError(first.message, { hint, kafkaError: undefined })
}

function forgetLosses(logDir: string, count: number): void {
  const lock = lockLogDir(diskFileSystem, logDir, {})
  try {
    const { unreportedLosses = [], ...state } =
      readMirrorState(diskFileSystem, logDir) ?? UNKNOWN_STATE
    // If another run has changed the list meanwhile, all of it stays to be reported.
    if (unreportedLosses.length === count) writeMirrorState(logDir, state)
  } finally {
    lock.release()
  }
}

export const OLDER_COPY_HINT = 'only an older copy of the mirror may still have them'

/**
 * Describes the loss of records that the cluster has compacted away, and that the mirror had kept
 * in a part of a log that it has lost.
 */
export function compactedAwayLoss(topic: string, part: string): UnreportedLoss {
  const message = `the mirror has lost ${part}, and with it what it had kept of the records that the cluster has compacted away`
  return { topic, message, hint: OLDER_COPY_HINT }
}

function lossText({ message, hint }: UnreportedLoss): string {
  return `${message}; ${hint}`
}

function defaultTopicState(topic: string): MirroredTopicState {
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
