import { join } from 'node:path'
import { type KafkatsError, PartitionLockedError, StorageIoError } from '../../base/errors.ts'
import { isTransientFailure } from '../../base/machine-failure.ts'
import type { DescriptorPool } from '../files/descriptor-pool.ts'
import type { FileSystem } from '../files/file-system.ts'
import { partitionFolderName } from '../files/names.ts'
import { takesData } from '../files/space-probe.ts'
import type { LogOptions } from '../opening/options.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { DisplacedSegments } from '../log/displaced-segments.ts'
import type { Log } from '../log/log.ts'
import type { ManagedLog, OfflineLog, TopicPartition } from './managed-log.ts'

/** How long a log that failed to open waits before it is tried again; it doubles each time. */
const FIRST_RETRY_MS = 4000n
const LAST_RETRY_MS = 60_000n

/** When what failed is tried again, by name. */
export class Retries {
  /** What has to be back before a log is opened. */
  readonly displaced = new Map<string, DisplacedSegments>()
  readonly #next = new Map<string, { readonly at: bigint; readonly delayMs: bigint }>()
  readonly #opening = new Map<string, Steps<boolean>>()
  #isClosed = false

  /** Nobody else opens that log at the moment. */
  mayAttempt(name: string): boolean {
    return !this.#isClosed && !this.#opening.has(name)
  }

  isDue(name: string, now: bigint): boolean {
    return this.mayAttempt(name) && (this.#next.get(name)?.at ?? 0n) <= now
  }

  /** It is tried now, and waits longer if that fails. */
  begin(name: string, now: bigint): void {
    const doubled = (this.#next.get(name)?.delayMs ?? FIRST_RETRY_MS / 2n) * 2n
    const delayMs = doubled < LAST_RETRY_MS ? doubled : LAST_RETRY_MS
    this.#next.set(name, { at: now + delayMs, delayMs })
  }

  /** It has succeeded, or there is nothing to try any more. */
  end(name: string): void {
    this.#next.delete(name)
    this.displaced.delete(name)
    this.#giveUp(name)
  }

  /** Nothing is tried any more. */
  close(): void {
    this.#isClosed = true
    for (const name of this.#opening.keys()) this.#giveUp(name)
  }

  /** Does the steps that open a log, unless it {@link end}s meanwhile. @returns whether it can be written again */
  *attempt(name: string, steps: Steps<boolean>): Steps<boolean> {
    this.#opening.set(name, steps)
    try {
      return (yield* steps) === true
    } finally {
      this.#opening.delete(name)
    }
  }

  #giveUp(name: string): void {
    const givenUp = new Error('the log is not wanted any more')
    try {
      this.#opening.get(name)?.throw(givenUp)
    } catch (error) {
      if (error !== givenUp) throw error
    }
  }
}

/** The logs of a log directory, some of which may have failed. */
export interface ReopenedLogs {
  readonly root: string
  readonly fs: FileSystem
  /** By `topic-partition`. */
  readonly logs: ReadonlyMap<string, ManagedLog>
  readonly offline: ReadonlyMap<string, OfflineLog>
  readonly retries: Retries
  readonly now: bigint
  /** @param before the log as it was; @returns whether it can be written again */
  readonly open: (
    name: string,
    partition: TopicPartition,
    before: Log | undefined,
  ) => Steps<boolean>
  readonly setOffline: (partition: TopicPartition, error: KafkatsError) => void
}

/** See `LogManager.reopenFailedInSteps`. */
export function* reopenFailed(
  of: ReopenedLogs,
  onReopened: (name: string, partition: TopicPartition) => void,
): Steps<void> {
  const { root, fs, retries, now } = of
  const failed = [...of.logs.values(), ...of.offline.values()].filter(hasFailedOnDisk)
  let hasSpace: boolean | undefined
  for (const each of failed) {
    yield
    const { topic, partition } = each
    const name = partitionFolderName(topic, partition)
    // It may have been deleted since.
    if ((of.logs.get(name) ?? of.offline.get(name)) !== each || !retries.isDue(name, now)) continue
    hasSpace ??= takesData(fs, root)
    const before = of.logs.get(name)?.log
    // It serves reads already, which is all that can be had.
    if (before?.isOpen === true && !hasSpace) continue
    retries.begin(name, now)
    if (!(yield* retries.attempt(name, reopen(of, name, { topic, partition })))) continue
    retries.end(name)
    onReopened(name, { topic, partition })
  }
}

/** @returns whether it can be written again */
function* reopen(of: ReopenedLogs, name: string, partition: TopicPartition): Steps<boolean> {
  const { fs, retries } = of
  const before = of.logs.get(name)
  // One that was only read has been recovered in memory, so its files may differ.
  const wasWritten = before !== undefined && before.writeFailure === undefined
  const displaced = wasWritten ? DisplacedSegments.of(fs, before.log) : undefined
  if (displaced !== undefined) retries.displaced.set(name, displaced)
  before?.log.abandon()
  try {
    const dir = join(of.root, name)
    if (!fs.exists(dir)) throw new StorageIoError(`${dir} is gone`, { file: dir })
    yield* retries.displaced.get(name)?.ensureBack() ?? []
  } catch (error) {
    if (!(error instanceof StorageIoError)) throw error
    of.setOffline(partition, error)
    return false
  }
  // From here on a recovery may change them.
  retries.displaced.delete(name)
  return yield* of.open(name, partition, before?.log)
}

/** How a log is opened again. @param before the log as it was, which may have failed before it had written its topic id */
export function reopeningOf(before: Log | undefined): LogOptions {
  const recovering = { cleanShutdown: false, verifiedLogs: undefined }
  if (before === undefined) return recovering
  const { recoveryPoint, logStartOffset, topicId } = before
  return { ...recovering, recoveryPoint, logStartOffset, topicId }
}

/**
 * Closes a log as a crash would, and frees the space of its segments below an offset, with a step for each.
 * @param open opens it again; @returns what that returns
 */
export function* reopenFrom(
  log: Log,
  logStartOffset: bigint,
  fs: DescriptorPool,
  open: (options: LogOptions) => Steps<boolean>,
): Steps<boolean> {
  const { recoveryPoint, segments } = log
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

/** Whether it may help to open a log again: a damaged one stays as it is. */
function hasFailedOnDisk(log: ManagedLog | OfflineLog): boolean {
  return 'log' in log
    ? !log.log.isOpen || log.writeFailure !== undefined
    : isTransientFailure(log.error) || log.error instanceof PartitionLockedError
}
