import { collectDataError } from '../../sources/collect-data-error.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { RepairResult } from '../repair/result.ts'
import { coordinatorViews } from '../transactions/coordinator-view.ts'
import {
  groupsAhead,
  hasConsumers,
  type KnownGroups,
  readKnownGroups,
  uncheckedGroupsText,
} from './groups-ahead.ts'
import { openTransactionText } from './open-transactions.ts'

/**
 * Works out how a repair that has shortened a log affects its consumers: transactions may be left
 * open, and groups may have committed offsets beyond the new end. All repairs use it. One instance
 * reads the groups of a log directory once, for all plans and results.
 */
export class ConsumerImpact {
  readonly #groups = new Map<string, KnownGroups | undefined>()

  /**
   * Returns the result with added findings on the transactions that are left open and on the groups
   * beyond the log end.
   */
  addTo<R extends RepairResult>(result: R, partition: PartitionPath): R {
    const { logEndOffset, logEndOffsetBefore, transactionsLeftOpen } = result
    if (transactionsLeftOpen === undefined && logEndOffset >= logEndOffsetBefore) return result
    const { node, topic, displayPath: file } = partition
    const replicas = node?.topic(topic)?.partitions.get(partition.partition)?.replicas ?? []
    const when =
      replicas.length > 1 ? 'unless another replica brings the records back' : 'after the repair'
    const messages = [
      ...transactionMessages(result, partition, when),
      ...this.#groupMessages(result, partition, when),
    ]
    return {
      ...result,
      findings: [...result.findings, ...messages.map((message) => ({ file, message }))],
    }
  }

  /**
   * Yields the messages on groups beyond the log end. A partition outside a log directory has no
   * groups.
   */
  *#groupMessages(
    { logEndOffset, logEndOffsetBefore }: RepairResult,
    partition: PartitionPath,
    when: string,
  ): Generator<string, void> {
    const { fs, logDir } = partition
    if (logDir === undefined || !hasConsumers(partition)) return
    if (!this.#groups.has(logDir))
      this.#groups.set(
        logDir,
        collectDataError([], () => readKnownGroups(fs, logDir)),
      )
    const known = this.#groups.get(logDir)
    if (known !== undefined) yield* groupsAhead(partition, known, logEndOffset, when)
    const why = known === undefined ? 'the log directory cannot be read' : known.whyIncomplete
    // The warning is only for a log whose end has moved. After a crash every log is recovered, and
    // most have lost nothing.
    if (why !== undefined && logEndOffset !== logEndOffsetBefore)
      yield uncheckedGroupsText(partition, why)
  }
}

function transactionMessages(
  { transactionsLeftOpen: open = [] }: RepairResult,
  partition: PartitionPath,
  when: string,
): string[] {
  const undecided = open.filter(({ outcome }) => outcome === null)
  const views = collectDataError([], () => coordinatorViews(partition.fs, partition, undecided))
  return open.flatMap(
    (each) => openTransactionText(partition, each, views?.get(each.producerId), when) ?? [],
  )
}
