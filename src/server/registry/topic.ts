/**
 * The broker's side of the schema registry: it reads and appends the batches of `_schemas` for the
 * registry's worker thread.
 */
import { dirname } from 'node:path'
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { inLaterTurn, runSteps } from '../../base/concurrency/run-steps.ts'
import { CorruptBatchError, InvalidArgumentError, InvalidConfigError } from '../../base/errors.ts'
import { SCHEMAS_PARTITION, SCHEMAS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import type { SchemasRecord } from '../../kafka/internal-topics/schemas/records.ts'
import { offsetAfter } from '../../records/batches.ts'
import type { Log } from '../../storage/index.ts'
import { LANES } from '../scheduling/lanes.ts'
import { checkpointedEnds } from '../start/start-plan.ts'
import { seed } from '../testing/seed.ts'
import { findLeaderReplica, type TestTarget, waitFor } from '../testing/test-target.ts'
import { newTopic } from '../topics/topic-manager.ts'
import type { CommittedBatches, TopicPosition } from './thread-calls.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/** The size after which one read stops at the next batch boundary. */
const CHUNK_BYTES = 128 * 1024
/** How long a write waits for a leader, and then for the replicas. */
const WRITE_TIMEOUT_MS = 10_000

/**
 * Accesses `_schemas` at the broker that leads it. `BrokerCalls` (server/registry/thread-calls.ts)
 * describes the methods.
 */
export class RegistryTopic {
  readonly #target: TestTarget
  readonly #readOnly: boolean

  constructor(target: TestTarget, readOnly: boolean) {
    this.#target = { ...target, timeoutMs: Math.min(target.timeoutMs, WRITE_TIMEOUT_MS) }
    this.#readOnly = readOnly
  }

  /**
   * Checks the topic when the registry starts, and creates it unless the broker is read-only.
   * @throws InvalidArgumentError, InvalidConfigError if the topic cannot hold a registry's state
   */
  async open(): Promise<void> {
    const target = this.#target
    if (target.brokers().some(({ logs }) => logs.offline.has(SCHEMAS_PARTITION)))
      throw new InvalidArgumentError(
        `the schema registry cannot start, because ${SCHEMAS_PARTITION} is offline`,
        advice`${kafkats('verify')} shows what is wrong with it`,
      )
    if (!this.#readOnly) return this.prepareWrite()
    // `findLeaderReplica` returns a string with the reason if there is no leader.
    if (typeof findLeaderReplica(target, SCHEMAS_TOPIC, 0) !== 'string') return
    throw new InvalidArgumentError(
      `there are no schemas to serve, because the log directory has no ${SCHEMAS_PARTITION}`,
      {
        hint: 'serve the log directory that has it, or leave out the schema registry',
      },
    )
  }

  async prepareWrite(): Promise<void> {
    const target = this.#target
    // `waitFor` tries again for as long as the callback returns a string, which says what is
    // missing.
    const { config } = await waitFor(target, async (brokers) => {
      if (!target.image().topics.has(SCHEMAS_TOPIC) && brokers.length > 0) {
        const topic = newTopic(SCHEMAS_TOPIC, 1, new Map([['cleanup.policy', 'compact']]))
        await runSteps(
          LANES.background,
          target.topics.createInSteps({ ...topic, replicationFactor: Math.min(3, brokers.length) }),
        )
      }
      const leader = findLeaderReplica(target, SCHEMAS_TOPIC, 0)
      if (typeof leader === 'string') return leader
      // A write that has timed out may still be committed, and its id must be known before the next one is chosen.
      return uncommitted(leader.partition.log) ?? leader.partition.log
    })
    const count = target.image().topics.get(SCHEMAS_TOPIC)?.partitions.length
    if (count !== 1)
      throw new InvalidConfigError(
        `${SCHEMAS_TOPIC} has ${count} partitions, and a schema registry needs exactly one`,
      )
    if (!config.delete || (config.retentionMs < 0n && config.retentionBytes < 0n)) return
    throw new InvalidConfigError(`retention would delete the schemas in ${SCHEMAS_TOPIC}`, {
      hint: 'set cleanup.policy=compact on that topic, or serve it with --read-only',
    })
  }

  read(from: TopicPosition): Promise<CommittedBatches | string> {
    return inLaterTurn(LANES.registry, () => {
      if (!this.#target.image().topics.has(SCHEMAS_TOPIC))
        return { position: { history: '', offset: 0n }, batches: [], isLast: true }
      const leader = findLeaderReplica(this.#target, SCHEMAS_TOPIC, 0)
      if (typeof leader === 'string') return leader
      const { log, topicId, leaderEpoch } = leader.partition
      // A new topic, leader epoch or log start offset makes the registry read the log again from
      // its start.
      const history = `${topicId} ${leaderEpoch} ${log.logStartOffset}`
      const end = this.#readOnly ? log.logEndOffset : log.highWatermark
      if (history === from.history && from.offset <= end) return readChunk(log, from, end)
      const start = { history, offset: log.logStartOffset }
      if (this.#readOnly) return { damage: missingEnd(log), ...readChunk(log, start, end) }
      // The high watermark of a new leader may lie before writes that were acknowledged, so the
      // read waits until it has reached the end.
      return uncommitted(log) ?? readChunk(log, start, end)
    })
  }

  async append(records: readonly SchemasRecord[]): Promise<string | undefined> {
    try {
      await seed(this.#target, SCHEMAS_TOPIC, records)
      return undefined
    } catch (error) {
      if (error instanceof InvalidArgumentError && error.kafkaError === 'MESSAGE_TOO_LARGE')
        return error.message
      throw error
    }
  }
}

function uncommitted(log: Log): string | undefined {
  return log.highWatermark < log.logEndOffset
    ? `the last records of ${SCHEMAS_PARTITION} are not replicated`
    : undefined
}

function readChunk(
  log: Log,
  { history, offset: startOffset }: TopicPosition,
  end: bigint,
): CommittedBatches {
  const batches: Uint8Array[] = []
  const upTo = (offset: bigint): CommittedBatches => ({
    position: { history, offset },
    batches,
    isLast: offset >= end,
  })
  if (startOffset >= end) return upTo(end)
  let [next, bytes] = [startOffset, 0]
  try {
    for (const batch of log.uncheckedBatches({
      startOffset,
      endOffset: end < log.logEndOffset ? end : undefined,
      needsWholeSegments: true,
    })) {
      bytes += batch.sizeInBytes
      batches.push(lastingCopy(batch.buffer))
      // No checksum covers a batch's offset, so an implausible one is not used as the position of
      // the next read.
      if (offsetAfter(batch) <= startOffset || offsetAfter(batch) > end) continue
      next = offsetAfter(batch)
      if (bytes >= CHUNK_BYTES) return upTo(next)
    }
    return upTo(end)
  } catch (error) {
    if (!(error instanceof CorruptBatchError)) throw error
    return {
      // The next read skips the rest of the damaged segment.
      ...upTo(log.segments.find(({ baseOffset }) => baseOffset > next)?.baseOffset ?? end),
      damage: error.message,
    }
  }
}

/**
 * Returns a message if a log that was not recovered lacks records at its end, and otherwise
 * undefined.
 */
function missingEnd({ dir, fs, logEndOffset, segments }: Log): string | undefined {
  const last = segments.at(-1)
  const batch =
    last && logEndOffset > last.baseOffset ? last.translateOffset(logEndOffset - 1n) : undefined
  const hasRest = (batch ? batch.position + batch.sizeInBytes : 0) < (last?.size ?? 0)
  const isShort = logEndOffset < (checkpointedEnds(dirname(dir), fs).get(SCHEMAS_PARTITION) ?? 0n)
  return hasRest || isShort
    ? `the records from offset ${logEndOffset} on cannot be read`
    : undefined
}
