import { Args, Flags } from '@oclif/core'
import { type PartitionOutcome, PartitionsCommand } from '../cli/base/partitions-command.ts'
import { type Connection, connectionInsteadOf, summaryFlags } from '../cli/flags/cluster.ts'
import { parseTime } from '../cli/flags/parse.ts'
import { InvalidArgumentError, KafkatsError } from '../errors.ts'
import { inspectLog, partitionsOf } from '../operations/locate/partition-log.ts'
import {
  hasUnreadStart,
  NAMED_TIMES,
  offsetsOf,
  type PartitionOffsets,
} from '../operations/summary/offsets.ts'
import { hasOffsets } from '../render/summary/root.ts'
import { offsetsText } from '../render/summary/offsets.ts'
import { namesText, REMOTE_HINT } from '../internal-topics/placement/notes.ts'
import { EXIT } from '../cli/base/base-command.ts'
import { namesList, type TopicChoice } from '../operations/read/record-source.ts'
import type { PartitionError } from '../operations/error-json.ts'

interface NamedOffsets extends PartitionOffsets {
  readonly partition: string
}

export default class Offsets extends PartitionsCommand<PartitionOffsets, NamedOffsets> {
  static override summary = 'Show the log start, the high watermark and the log end.'
  static override description = `The log start and the high watermark come from the checkpoints of the log directory. A \
directory outside of a log directory has none: its log starts with its first segment, and its log end is its \
high watermark. A consumer with read_committed stops at the last stable offset, the first offset \
of the oldest undecided transaction. With tiered storage the local log start is shown too, and a time is not looked up, \
because the record may be in remote storage; the exit status is then 1.

--timestamp finds the first record at or after a time, as Kafka's ListOffsets does: in the first \
segment that reaches that time, and in no other. The command is read-only.

Partitions of a log directory that nothing was ever written to are left out of the text.

With --json a partition directory prints one result; a log directory or several paths print a list of \
results, each with "partition".

--bootstrap-server asks the leaders of a running cluster. With --partition, --json prints one result.`
  static override examples = [
    {
      description: 'The offsets of all partitions of a log directory.',
      command: '<%= config.bin %> offsets data',
    },
    {
      description: 'The first record of this year or later.',
      command: '<%= config.bin %> offsets data/orders-0 --timestamp 2026-01-01 --json',
    },
    {
      description: 'The newest record, wherever it is.',
      command: '<%= config.bin %> offsets data/orders-0 --timestamp max',
    },
    {
      description: 'The offsets of a topic of a running cluster.',
      command: '<%= config.bin %> offsets --bootstrap-server kafka.example:9092 --topic orders',
    },
  ]
  static override args = {
    dir: Args.string({
      description: 'A partition directory or a log directory; more may follow.',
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
    topic: Flags.string({
      summary: 'Show only this topic, of the log directory or the cluster.',
      helpValue: 'NAME',
      helpGroup: 'TOPIC',
    }),
    partition: Flags.integer({
      summary: 'Show only this partition of the topic.',
      helpValue: 'N',
      helpGroup: 'TOPIC',
      min: 0,
      dependsOn: ['topic'],
    }),
    ...summaryFlags,
  }

  override async run(): Promise<PartitionOffsets | readonly (NamedOffsets | PartitionError)[]> {
    const { argv, flags } = await this.parse(Offsets)
    const paths = argv as string[]
    const unread = new Set<string>()
    const connection = connectionInsteadOf(paths, flags)
    const outcomes =
      connection === undefined
        ? await this.outcomes(
            paths,
            () => chosenPartitions(paths, flags),
            (partition) =>
              inspectLog(partition, (log) => {
                if (hasUnreadStart(log)) unread.add(partition.name)
                return offsetsOf(log, flags.timestamp)
              }),
          )
        : await this.#ofCluster(connection, flags, flags.timestamp)
    for (const name of unread) {
      this.note(
        `the last segment of ${name} begins with damage, and its records are not counted; "kafkats verify" tells what is there`,
      )
    }
    const all = outcomes.filter((outcome) => 'result' in outcome)
    const unanswered = all.filter(({ result }) => result.needsRemote).map((it) => it.partition)
    if (unanswered.length > 0) {
      this.note(
        `the time was not looked up in ${namesText(unanswered)}, because the answer may be a record that is only in remote storage; ${REMOTE_HINT}`,
      )
      this.setExitStatus(EXIT.failed)
    }
    const found =
      namesList(paths) && flags.topic === undefined
        ? all.filter((each) => hasOffsets(each) || unread.has(each.partition))
        : all
    const { width, color } = this
    if (found.length > 0) this.print(offsetsText(found, { width, color }))
    return this.resultOf(paths, outcomes, (partition, result) => ({ partition, ...result }), flags)
  }

  async #ofCluster(
    connection: Connection,
    only: TopicChoice,
    timestamp: bigint | undefined,
  ): Promise<readonly PartitionOutcome<PartitionOffsets>[]> {
    const { offsetsOfCluster } = await import('../client/summary/offsets.ts')
    const found = await offsetsOfCluster(connection, only, timestamp)
    return found.map(([partition, result]) =>
      result instanceof KafkatsError
        ? this.failed(partition, result, namesList([], only))
        : { partition, result },
    )
  }
}

function chosenPartitions(
  paths: readonly string[],
  { topic, partition }: TopicChoice,
): ReturnType<typeof partitionsOf> {
  const chosen = partitionsOf(paths).filter(
    (each) =>
      each.topic === (topic ?? each.topic) && each.partition === (partition ?? each.partition),
  )
  if (topic === undefined || chosen.length > 0) return chosen
  throw new InvalidArgumentError(
    `${paths.join(', ')} has no partition ${partition === undefined ? '' : `${partition} `}of ${topic}`,
  )
}

function parseTarget(text: string): bigint {
  const name = text.trim().toLowerCase()
  return name in NAMED_TIMES ? NAMED_TIMES[name as keyof typeof NAMED_TIMES] : parseTime(text)
}
