/**
 * Reopens the logs of a `LogManager` that have failed because of the disk, such as a full one, with
 * a growing delay between the attempts.
 */
import { join } from 'node:path'
import { type KafkatsError, PartitionLockedError, StorageIoError } from '../../base/errors.ts'
import { isTransientFailure } from '../../base/machine-failure.ts'
import type { DescriptorPool } from '../files/descriptor-pool.ts'
import type { FileSystem } from '../files/file-system.ts'
import { partitionDirName } from '../files/names.ts'
import { canWriteData } from '../files/space-probe.ts'
import type { LogOptions } from '../opening/options.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { DisplacedSegments } from '../log/displaced-segments.ts'
import type { Log } from '../log/log.ts'
import type { ManagedLog, OfflineLog, TopicPartition } from './managed-log.ts'

/**
 * The delay after the first failed attempt to reopen a log. It doubles each time, up to
 * `LAST_RETRY_MS`.
 */
const FIRST_RETRY_MS = 4000n
const LAST_RETRY_MS = 60_000n

/** The schedule and the running attempts for reopening failed logs, by `topic-partition`. */
export class ReopenSchedule {
  /**
   * The segments of failed logs that another process has moved, removed or truncated. They must be
   * back before the log is reopened.
   */
  readonly displaced = new Map<string, DisplacedSegments>()
  readonly #next = new Map<string, { readonly at: bigint; readonly delayMs: bigint }>()
  readonly #opening = new Map<string, Steps<boolean>>()
  #isClosed = false

  /**
   * Whether a log may be reopened now, because no other attempt is running and this object is not
   * closed.
   */
  mayAttempt(name: string): boolean {
    return !this.#isClosed && !this.#opening.has(name)
  }

  isDue(name: string, now: bigint): boolean {
    return this.mayAttempt(name) && (this.#next.get(name)?.at ?? 0n) <= now
  }

  /** Records that an attempt begins, and doubles the delay before the next one. */
  begin(name: string, now: bigint): void {
    const doubled = (this.#next.get(name)?.delayMs ?? FIRST_RETRY_MS / 2n) * 2n
    const delayMs = doubled < LAST_RETRY_MS ? doubled : LAST_RETRY_MS
    this.#next.set(name, { at: now + delayMs, delayMs })
  }

  /** Forgets a log that was reopened or deleted, and aborts its running attempt. */
  end(name: string): void {
    this.#next.delete(name)
    this.displaced.delete(name)
    this.#abort(name)
  }

  /** Aborts all running attempts, and allows no further ones. */
  close(): void {
    this.#isClosed = true
    for (const name of this.#opening.keys()) this.#abort(name)
  }

  /**
   * Runs the steps that open a log, which {@link end} and {@link close} abort. Returns whether the
   * log can be written again.
   */
  *attempt(name: string, steps: Steps<boolean>): Steps<boolean> {
    this.#opening.set(name, steps)
    try {
      return (yield* steps) === true
    } finally {
      this.#opening.delete(name)
    }
  }

  #abort(name: string): void {
    const givenUp = new Error('the log is not wanted any more')
    try {
      this.#opening.get(name)?.throw(givenUp)
    } catch (error) {
      if (error !== givenUp) throw error
    }
  }
}

/** The parts of a `LogManager` that {@link reopenFailed} needs. */
export interface ReopenContext {
  readonly logDir: string
  readonly fs: FileSystem
  /** The open logs by `topic-partition`, some of which may have failed. */
  readonly logs: ReadonlyMap<string, ManagedLog>
  readonly offline: ReadonlyMap<string, OfflineLog>
  readonly retries: ReopenSchedule
  readonly now: bigint
  /**
   * Opens a log again, and returns whether it can be written.
   * @param before the failed log, or undefined if the partition was offline
   */
  readonly open: (
    name: string,
    partition: TopicPartition,
    before: Log | undefined,
  ) => Steps<boolean>
  readonly setOffline: (partition: TopicPartition, error: KafkatsError) => void
}

/** Implements `LogManager.reopenFailedInSteps`. */
export function* reopenFailed(
  context: ReopenContext,
  onReopened: (name: string, partition: TopicPartition) => void,
): Steps<void> {
  const { logDir, fs, retries, now } = context
  const failed = [...context.logs.values(), ...context.offline.values()].filter(hasFailedOnDisk)
  let hasSpace: boolean | undefined
  for (const each of failed) {
    yield
    const { topic, partition } = each
    const name = partitionDirName(topic, partition)
    // The partition may have been deleted since the list was made.
    if ((context.logs.get(name) ?? context.offline.get(name)) !== each || !retries.isDue(name, now))
      continue
    hasSpace ??= canWriteData(fs, logDir)
    const before = context.logs.get(name)?.log
    // The log serves reads already, and without space nothing more is possible.
    if (before?.isOpen === true && !hasSpace) continue
    retries.begin(name, now)
    if (!(yield* retries.attempt(name, reopen(context, name, { topic, partition })))) continue
    retries.end(name)
    onReopened(name, { topic, partition })
  }
}

/** Closes a failed log and opens it again. Returns whether it can be written. */
function* reopen(context: ReopenContext, name: string, partition: TopicPartition): Steps<boolean> {
  const { fs, retries } = context
  const before = context.logs.get(name)
  // Only a log that was writable is compared with its files. A read-only one was recovered in
  // memory, so its files may differ.
  const wasWritten = before !== undefined && before.writeFailure === undefined
  const displaced = wasWritten ? DisplacedSegments.of(fs, before.log) : undefined
  if (displaced !== undefined) retries.displaced.set(name, displaced)
  before?.log.abandon()
  try {
    const dir = join(context.logDir, name)
    if (!fs.exists(dir)) throw new StorageIoError(`${dir} is gone`, { file: dir })
    yield* retries.displaced.get(name)?.ensureRestored() ?? []
  } catch (error) {
    if (!(error instanceof StorageIoError)) throw error
    context.setOffline(partition, error)
    return false
  }
  // The displaced segments are forgotten, because from here on a recovery may change their files.
  retries.displaced.delete(name)
  return yield* context.open(name, partition, before?.log)
}

/**
 * Returns the options with which a failed log is reopened and recovered.
 * @param before the failed log, which may not have written its topic id yet
 */
export function reopeningOptionsOf(before: Log | undefined): LogOptions {
  const recovering = { cleanShutdown: false, verifiedLogs: undefined }
  if (before === undefined) return recovering
  const { recoveryPoint, logStartOffset, topicId } = before
  return { ...recovering, recoveryPoint, logStartOffset, topicId }
}

/**
 * Closes a log as a crash would, frees the space of its segments below `logStartOffset` with a step
 * for each, and reopens it.
 * @param open opens the log again. Its result is returned.
 */
export function* reopenFrom(
  log: Log,
  logStartOffset: bigint,
  fs: DescriptorPool,
  open: (options: LogOptions) => Steps<boolean>,
): Steps<boolean> {
  const { recoveryPoint, segments } = log
  // A segment lies below the new start if the next one begins at or below it. The active segment
  // never does.
  const isBelow = (_: unknown, i: number): boolean =>
    (segments[i + 1]?.baseOffset ?? logStartOffset + 1n) <= logStartOffset
  const doomed = segments.filter(isBelow)
  log.abandon()
  for (const segment of doomed) {
    fs.freeAtOnce(() => segment.deleteFiles())
    yield
  }
  return yield* open({ cleanShutdown: false, recoveryPoint, logStartOffset })
}

/** Whether a log has failed in a way that reopening may mend. A damaged log has not. */
function hasFailedOnDisk(log: ManagedLog | OfflineLog): boolean {
  return 'log' in log
    ? !log.log.isOpen || log.writeFailure !== undefined
    : isTransientFailure(log.error) || log.error instanceof PartitionLockedError
}
