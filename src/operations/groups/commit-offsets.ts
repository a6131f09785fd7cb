/**
 * Writes the new offsets of `groups --reset-offsets` straight into `__consumer_offsets` on a
 * stopped node. A group's home is the partition of that topic which holds its records.
 */
import { ZERO_UUID } from '../../base/bytes/uuid.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import { offsetRecord } from '../../kafka/internal-topics/groups/offset-record.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import {
  consentHintOfRecover,
  diskFileSystem,
  dryRunOf,
  knownEpochs,
  parseLogConfig,
  PartitionWriter,
  type PartitionWriterOptions,
} from '../../storage/index.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { topicSettings } from '../../sources/locate/partition/topic-settings.ts'
import { appendLosses } from '../append/losses.ts'
import type { GroupToReset, ResetOffset } from './plan-reset.ts'

export interface CommitOptions {
  /** Whether to write the offsets. Otherwise they are only checked. */
  readonly execute: boolean
  /** Whether the user has confirmed that no broker runs on the directory. */
  readonly brokerIsStopped: boolean
  /** The time of the commit, in milliseconds since 1970. */
  readonly now: bigint
  /** Called after all checks, before the first write. */
  readonly beforeChange?: (() => void) | undefined
}

/**
 * Appends what a coordinator appends for an admin client's OffsetCommit request: one batch for each
 * group. The batch also resets the time since which the group is empty.
 *
 * Throws InvalidArgumentError, before anything is written, if a batch is too large for its log, and
 * LossNotAcceptedError if a log is damaged or has lost offsets.
 *
 * @param byHome the offsets to write into each partition of `__consumer_offsets`
 * @param level the level of `metadata.version`
 * @returns notes on offsets that those logs may have lost
 */
export function commitOffsets(
  byHome: ReadonlyMap<PartitionPath, readonly ResetOffset[]>,
  groups: readonly GroupToReset[],
  level: number | undefined,
  options: CommitOptions,
): readonly string[] {
  // `emptied` is the record that resets the time since which a group is empty.
  const emptied = new Map(groups.map((group) => [group.groupId, group.emptied]))
  const settingsOf = topicSettings(diskFileSystem)
  const appends = Array.from(byHome, ([home, offsets]): Append => {
    const config = settingsOf(home.dir).applied
    const { maxMessageBytes, segmentBytes } = parseLogConfig(config)
    const maxBytes = Math.min(maxMessageBytes, segmentBytes)
    const batches = [...Map.groupBy(offsets, ({ groupId }) => groupId)].flatMap(
      ([groupId, own]) => {
        const bytes = batchOf(own, emptied.get(groupId), level, options.now)
        if (bytes === undefined) return []
        if (bytes.length <= maxBytes) return [bytes]
        throw new InvalidArgumentError(
          `nothing was changed, because the offsets of the group ${groupId} take ${bytes.length} bytes, and a batch of ${home.topic} may have ${maxBytes}`,
          { hint: 'reset fewer partitions at a time' },
        )
      },
    )
    const { opening, notes } = appendLosses(home)
    const writerOptions = {
      fs: dryRunOf(home.fs) === undefined ? diskFileSystem : home.fs,
      config,
      now: () => options.now,
      create: false,
      alwaysRebuilds: true,
      brokerIsStopped: options.brokerIsStopped,
      keepCutsFor: 'groups',
      consentHint: consentHintOfRecover,
      ...opening,
    }
    // Every log is checked here, in a dry run too, so that a refusal comes before the first write.
    PartitionWriter.ensureOpens(home.dir, writerOptions)
    return { home, writerOptions, batches, notes }
  })
  if (options.execute) {
    options.beforeChange?.()
    for (const each of appends) append(each)
  }
  return appends.flatMap(({ notes }) => notes)
}

interface Append {
  readonly home: PartitionPath
  readonly writerOptions: PartitionWriterOptions
  readonly batches: readonly Buffer[]
  readonly notes: readonly string[]
}

function batchOf(
  offsets: readonly ResetOffset[],
  emptied: GroupToReset['emptied'],
  level: number | undefined,
  now: bigint,
): Buffer | undefined {
  const builder = new BatchBuilder({ baseSequence: 0 })
  for (const { groupId, topic, partition, offset } of offsets) {
    const committed = {
      offset,
      leaderEpoch: -1,
      metadata: '',
      topicId: ZERO_UUID,
      commitTimestamp: now,
      expireTimestamp: -1n,
      recordOffset: -1n,
    }
    builder.append(now, offsetRecord({ group: groupId, topic, partition }, committed, level))
  }
  if (emptied !== undefined) builder.append(now, emptied)
  return builder.build()
}

function append({ home, writerOptions, batches }: Append): void {
  // The epoch is read first, because opening the log drops the epoch of a leader that wrote
  // nothing.
  const leaderEpoch = knownEpochs(diskFileSystem, home.dir).at(-1)?.epoch ?? 0
  const writer = PartitionWriter.open(home.dir, writerOptions)
  try {
    for (const bytes of batches)
      writer.log.appendAsLeader(bytes, { leaderEpoch, origin: 'coordinator' })
  } catch (error) {
    writer.abandon()
    throw error
  }
  writer.close({ flush: true, isOnlyReplica: true })
}
