import { Args, Flags } from '@oclif/core'
import { type InspectedPartition, PartitionsCommand } from '../cli/base/partitions-command.ts'
import {
  type ClusterConnectionOptions,
  connectionInsteadOf,
  summaryFlags,
} from '../cli/flags/cluster.ts'
import { parseTime } from '../cli/flags/parse.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { KafkatsError } from '../base/errors.ts'
import type { Source } from '../sources/locate/source.ts'
import type { Absence } from '../sources/losses/absence.ts'
import type { MissingOffsets } from '../sources/losses/missing-offsets.ts'
import {
  type InspectedOffsets,
  offsetsInspector,
  NAMED_TIMES,
  type PartitionOffsets,
} from '../operations/summary/offsets.ts'
import { hasOffsets } from '../render/summary/partition-overviews.ts'
import { offsetsText } from '../render/summary/offsets.ts'
import { namesText, REMOTE_HINT } from '../kafka/internal-topics/placement/notes.ts'
import { EXIT } from '../cli/base/base-command.ts'
import { labelled, type RowError, type RowName } from '../operations/summary/row-names.ts'

interface NamedOffsets extends RowName, PartitionOffsets {}

export default class Offsets extends PartitionsCommand<PartitionOffsets, NamedOffsets> {
  static override summary = 'Show the log start, the high watermark and the log end.'
  static override description = `Shows the offsets of each partition, and leaves partitions that were never written \
to out of the text. The log start offset and the high watermark come from the log directory's checkpoints. A \
partition outside a log directory has none, so its high watermark is its log end. Its log starts at the offset that \
the library's deleteRecords has stored in the file kafkats-checkpoint, or else with its first segment. A \
read_committed consumer stops at the last stable offset, which is the first offset of the oldest open \
transaction. The command is read-only.

--timestamp finds the first record at or after a time, as Kafka's ListOffsets does. For a topic with tiered \
storage, the local log start offset is shown too, and a lookup by time exits with 1 because the record may be \
remote.`
  static override examples = [
    {
      description: 'Show the offsets of all partitions of a log directory.',
      command: '<%= config.bin %> offsets data',
    },
    {
      description: 'Find the first record of this year or later.',
      command: '<%= config.bin %> offsets data/orders-0 --timestamp 2026-01-01 --json',
    },
    {
      description: 'Find the record with the largest timestamp.',
      command: '<%= config.bin %> offsets data/orders-0 --timestamp max',
    },
    {
      description: 'Show the offsets of a topic in a running cluster.',
      command: '<%= config.bin %> offsets --bootstrap-server kafka.example:9092 --topic orders',
    },
  ]
  static override args = {
    dir: Args.string({
      description: 'One or more partition directories or log directories.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    timestamp: Flags.custom<bigint>({
      summary: 'Find the first record at or after TIME.',
      helpValue: 'TIME|earliest|latest|max',
      noCacheDefault: true,
      parse: (text) => Promise.resolve(parseTarget(text)),
    })(),
    ...topicFlags,
    ...summaryFlags,
  }

  override async run(): Promise<PartitionOffsets | readonly (NamedOffsets | RowError)[]> {
    const { argv, flags } = await this.parse(Offsets)
    const source = await this.open(argv, flags)
    const unread = new Set<string>()
    const connection = connectionInsteadOf(argv, flags)
    const outcomes =
      connection === undefined
        ? await this.outcomes(source, {
            inspect: offsetsInspector(source, flags.timestamp),
            // `isUnread` means that the last segment begins with damage, so that its records were
            // not counted. Any text marks a fault, for which the inspection is repeated if the
            // partition has changed.
            faultOf: ({ damage, isUnread }) => damage?.message ?? (isUnread ? 'unread' : undefined),
            absences: absencesFor,
            onFound: ({ isUnread }, { label }) => {
              if (isUnread) unread.add(label)
            },
          })
        : await this.#ofCluster(connection, source, flags.timestamp)
    for (const name of unread) {
      this.note(
        `the last segment of ${name} begins with damage, so its records are not counted; run "kafkats verify" for details`,
      )
    }
    const all = labelled(outcomes).filter((outcome) => 'result' in outcome)
    const unanswered = all.filter(({ result }) => result.needsRemote).map((it) => it.partition)
    if (unanswered.length > 0) {
      this.note(
        `the time was not looked up in ${namesText(unanswered)}, because the answer may be a record that is only in remote storage; ${REMOTE_HINT}`,
      )
      this.setExitStatus(EXIT.failed)
    }
    const found =
      source.isList && flags.topic === undefined
        ? all.filter((each) => hasOffsets(each) || unread.has(each.partition))
        : all
    const { tableWidth: width, color } = this
    if (found.length > 0) this.print(offsetsText(found, { width, color }))
    return this.resultOf(source, outcomes, (name, result) => ({ ...name, ...result }))
  }

  async #ofCluster(
    connection: ClusterConnectionOptions,
    source: Source,
    timestamp: bigint | undefined,
  ): Promise<readonly InspectedPartition<PartitionOffsets>[]> {
    const { offsetsOfCluster } = await import('../operations/cluster/summary/offsets.ts')
    // Each partition comes with its offsets, or with the error that prevented them.
    const found = await offsetsOfCluster(connection, source, timestamp)
    return found.map(([partition, result]) =>
      result instanceof KafkatsError
        ? this.failed(partition, result, source.isList)
        : { partition, result },
    )
  }
}

/**
 * Chooses the ranges of missing offsets that affect the result: both ends of the log, the gaps that
 * the inspection has seen, and the gap right before the record found by `--timestamp`, because the
 * first record of that time may have been in it.
 */
function absencesFor(
  missing: MissingOffsets,
  { result: { found }, gaps = [], sound }: InspectedOffsets,
): (Absence | undefined)[] {
  const before = found && missing.before(found.offset)
  return [
    missing.atStart(),
    ...gaps.filter(({ to }) => to !== before?.to).map((gap) => missing.between(gap)),
    before?.where === 'between' ? before : undefined,
    missing.atEnd(sound?.logEndOffset),
  ]
}

function parseTarget(text: string): bigint {
  const name = text.trim().toLowerCase()
  return name in NAMED_TIMES ? NAMED_TIMES[name as keyof typeof NAMED_TIMES] : parseTime(text)
}
