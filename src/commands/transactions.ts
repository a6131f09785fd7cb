import { Args, Flags } from '@oclif/core'
import { atBothEnds, PartitionsCommand } from '../cli/base/partitions-command.ts'
import {
  type ClusterConnectionOptions,
  connectionInsteadOf,
  summaryFlags,
} from '../cli/flags/cluster.ts'
import { topicFlags } from '../cli/flags/topic.ts'
import { withOperationProgress } from '../cli/progress.ts'
import { logBytesOf, type PartitionPath } from '../sources/locate/resolve-path.ts'
import type { Source } from '../sources/locate/source.ts'
import { walkToEnd } from '../sources/operation.ts'
import { doubtText } from '../sources/outcomes/lost-marker.ts'
import type { CompletedTransaction } from '../sources/outcomes/open-transactions.ts'
import {
  transactionalIdsOf,
  type TransactionalId,
} from '../operations/transactions/transactional-ids.ts'
import { TRANSACTIONS_TOPIC } from '../kafka/internal-topics/internal-topics.ts'
import {
  lastTransactions,
  transactionStateWithoutScan,
  type PartitionTransactionState,
  type LastTransactions,
  type OpenTransaction,
} from '../operations/transactions/run.ts'
import type { ClusterTransactions } from '../operations/cluster/transactions/transactions.ts'
import type { KafkatsError } from '../base/errors.ts'
import { clusterTransactionsText } from '../render/summary/cluster-transactions.ts'
import { plural } from '../render/format.ts'
import { transactionsOverview } from '../render/summary/partition-overviews.ts'
import { transactionsText } from '../render/summary/transactions.ts'
import { escapeLine } from '../base/text/escape.ts'
import type { RowError, RowName } from '../operations/summary/row-names.ts'
import { repairCommand } from '../sources/hints.ts'

/** The number of completed transactions that are listed for a partition without `--all`. */
const MAX_LISTED = 20

interface Result {
  readonly lastStableOffset: bigint
  readonly open: readonly OpenTransaction[]
  /** The completed transactions, in the order in which they ended. */
  readonly completed: readonly CompletedTransaction[]
  /**
   * The transactional ids and their states. It is present only for a partition of
   * `__transaction_state`.
   */
  readonly transactionalIds?: readonly TransactionalId[]
}

interface NamedResult extends RowName, Result {}

export default class Transactions extends PartitionsCommand<
  Result,
  NamedResult,
  ClusterTransactions
> {
  static override summary = 'List transactions, and abort those that hang.'
  static override description = `A read_committed consumer stops at the last stable offset, which is the first offset \
of the oldest open transaction.

For a log directory, the command prints a line for each blocked partition, and the transactional ids in \
__transaction_state. --all lists the transactions of every partition.

Open transactions come from the producer state, and completed ones from a scan of the whole log. Markers that end \
no transaction are ignored. A directory is only read.

--bootstrap-server lists the open transactions of a running cluster. A transaction is live if its coordinator has it \
open for that partition, and hanging if no coordinator has. It is unknown, and the exit status is 1, if a coordinator \
does not answer or the user may not ask. The age of one that is not live counts from its last record.

--abort-hanging prints the hanging ones. With --execute it asks the coordinators again, and aborts those that still \
hang. That hides their records from read_committed consumers, and cannot be undone.`
  static override examples = [
    {
      description: 'Show the open transactions, and which one blocks consumers.',
      command: '<%= config.bin %> transactions data/payments-0',
    },
    {
      description: 'List all completed transactions.',
      command: '<%= config.bin %> transactions data/payments-0 --all',
    },
    {
      description: 'Print the same as JSON.',
      command: '<%= config.bin %> transactions data/payments-0 --json',
    },
    {
      description: 'Plan to abort what hangs in a running cluster; add --execute to do it.',
      command:
        '<%= config.bin %> transactions --bootstrap-server kafka.example:9092 --abort-hanging',
    },
  ]
  static override args = {
    dir: Args.string({
      description: 'One or more partition directories or log directories.',
      ignoreStdin: true,
    }),
  }
  static override flags = {
    all: Flags.boolean({
      summary: `List all completed transactions, not only the last ${MAX_LISTED}.`,
      exclusive: ['bootstrap-server'],
    }),
    'abort-hanging': Flags.boolean({
      summary: 'Plan to abort the hanging transactions of a running cluster.',
      dependsOn: ['bootstrap-server'],
    }),
    execute: Flags.boolean({
      summary: 'Abort the planned transactions.',
      dependsOn: ['abort-hanging'],
    }),
    ...topicFlags,
    ...summaryFlags,
  }

  protected override readonly joinsFiles = true

  override async run(): Promise<
    Result | readonly (NamedResult | RowError)[] | ClusterTransactions
  > {
    const { argv, flags } = await this.parse(Transactions)
    const source = await this.open(argv, flags)
    const connection = connectionInsteadOf(argv, flags)
    if (connection !== undefined) {
      const mode = flags.execute ? 'execute' : flags['abort-hanging'] ? 'plan' : 'list'
      return this.#ofCluster(connection, source, mode)
    }
    if (source.isList && !this.jsonEnabled() && !flags.all) return this.#overview(source)
    const maxCompleted = this.jsonEnabled() || flags.all ? Infinity : MAX_LISTED

    let [printedCount, emptyCount] = [0, 0]
    const outcomes = await this.outcomes(source, {
      inspect: async (partition) => {
        const found = await this.#read(partition, maxCompleted)
        const { lastStableOffset, open, completed } = found
        const isCoordinator = partition.topic === TRANSACTIONS_TOPIC
        const ids = isCoordinator ? { transactionalIds: transactionalIdsOf(partition) } : {}
        return { found, result: { lastStableOffset, open, completed, ...ids } }
      },
      absences: (missing, { found }) => [
        ...found.gaps.map((gap) => missing.between(gap)),
        ...atBothEnds(missing),
      ],
      onFound: ({ found }, { partition, label, count }) => {
        const named = count > 1
        if (named && found.open.length + found.completedCount === 0) emptyCount++
        else {
          const title = named ? `==> ${escapeLine(label)} <==\n` : ''
          const text = transactionsText(found, {
            repairCommand,
            dir: partition.displayPath,
            color: this.color,
            width: this.tableWidth,
          })
          this.print(`${printedCount === 0 ? '' : '\n'}${title}${text}`)
          printedCount++
        }
        if (found.tornTail !== undefined) {
          const { message, file = '', position = 0 } = found.tornTail
          this.note(`the log ends before its file does: ${message} (${file}, byte ${position})`)
        }
        for (const doubt of found.doubts) this.note(doubtText(doubt, partition.displayPath))
      },
    })
    if (emptyCount > 0) {
      const partitions = plural(emptyCount, 'partition has', 'partitions have')
      this.print(`${printedCount === 0 ? '' : '\n'}${partitions} no transactions.`)
    }
    return this.resultOf(source, outcomes, (name, result) => ({ ...name, ...result }))
  }

  async #ofCluster(
    connection: ClusterConnectionOptions,
    { topic, partition }: Source,
    mode: 'list' | 'plan' | 'execute',
  ): Promise<ClusterTransactions> {
    const { transactionsOfCluster } =
      await import('../operations/cluster/transactions/transactions.ts')
    const errors: KafkatsError[] = []
    const found = await transactionsOfCluster(connection, {
      topic,
      partition,
      beforeAbort: mode === 'execute' ? () => this.interruption.deferSignals() : undefined,
      onNote: (text) => this.note(text),
      onError: (error) => errors.push(error),
    })
    const { tableWidth: width, color } = this
    this.print(
      clusterTransactionsText(found, { mode, isComplete: errors.length === 0, width, color }),
    )
    for (const error of errors) this.reportError(error)
    return found
  }

  /**
   * Prints the overview for several partitions: those that an open transaction blocks, and the
   * transactional ids. It does not scan whole logs, so it lists no completed transactions.
   */
  async #overview(source: Source): Promise<[]> {
    const states: { partition: string; result: PartitionTransactionState }[] = []
    let ids: readonly TransactionalId[] = []
    // The transactional ids are taken only from the first replica of each partition, so that none
    // is listed twice.
    const otherReplicaDirs = new Set(
      source.replicas().flatMap(({ replicas }) => replicas.slice(1).map(({ path }) => path.dir)),
    )
    await this.outcomes(source, {
      inspect: (partition) => {
        const { result, damage } = transactionStateWithoutScan(partition)
        const hasIds =
          partition.topic === TRANSACTIONS_TOPIC && !otherReplicaDirs.has(partition.dir)
        return {
          result: { ...result, completed: [] },
          damage,
          ids: hasIds ? transactionalIdsOf(partition) : [],
        }
      },
      onFound: (found, { label }) => {
        states.push({ partition: label, result: found.result })
        ids = [...ids, ...found.ids]
      },
    })
    const { tableWidth: width, color } = this
    this.print(transactionsOverview(states, ids, { width, color }))
    return []
  }

  #read(partition: PartitionPath, maxCompleted: number): Promise<LastTransactions> {
    const totalBytes = logBytesOf(partition)
    return withOperationProgress(`Reading ${partition.name}`, (progress) =>
      walkToEnd(lastTransactions(partition, maxCompleted), { ...progress, totalBytes }),
    )
  }
}
