import type { PartitionOffsets } from '../../operations/summary/offsets.ts'
import type { ProducerRow } from '../../operations/summary/producers.ts'
import type { SegmentStats } from '../../operations/summary/segment-stats.ts'
import type { TransactionalId } from '../../operations/transactions/transactional-ids.ts'
import type { PartitionTransactionState } from '../../operations/transactions/run.ts'
import { formatBytes, formatCount, formatMinute, formatTime, renderTable } from '../table.ts'
import { escapeLine } from '../../base/text/escape.ts'

/**
 * Renders the results of the commands `producers`, `segments` and `transactions` for several
 * partitions, such as a whole log directory. Each partition gets one row, and those with nothing to
 * show are left out.
 */

interface TextOptions {
  readonly width?: number
  readonly color?: boolean
}

interface ResultOfPartition<R> {
  readonly partition: string
  readonly result: R
}

/** Whether anything was ever written to a partition. */
export function hasOffsets({ result }: ResultOfPartition<PartitionOffsets>): boolean {
  return result.logEndOffset > 0n
}

export function producersOverview(
  rows: readonly ResultOfPartition<readonly ProducerRow[]>[],
  options: TextOptions = {},
): string {
  const nonEmpty = rows.filter(({ result }) => result.length > 0)
  if (nonEmpty.length === 0) return 'No producers.\n'
  const table = renderTable({
    head: ['partition', 'producers', 'with an open\ntransaction', 'last written'],
    align: ['left', 'right', 'right', 'left'],
    rows: nonEmpty.map(({ partition, result }) => {
      const open = result.filter(({ currentTxnFirstOffset }) => currentTxnFirstOffset >= 0n)
      return [
        partition,
        formatCount(result.length),
        open.length === 0 ? '' : formatCount(open.length),
        formatTime(greatest(result.map(({ lastTimestamp }) => lastTimestamp))),
      ]
    }),
    ...options,
  })
  return `${table}\n`
}

function greatest(times: readonly bigint[]): bigint {
  return times.reduce((a, b) => (a > b ? a : b), -1n)
}

export function segmentsOverview(
  rows: readonly ResultOfPartition<readonly SegmentStats[]>[],
  options: TextOptions = {},
): string {
  const nonEmpty = rows.filter(({ result }) => result.some(({ size }) => size > 0))
  if (nonEmpty.length === 0) return 'No records.\n'
  const table = renderTable({
    head: ['partition', 'segments', 'records', 'bytes', 'codecs', 'last time'],
    align: ['left', 'right', 'right', 'right', 'left', 'left'],
    rows: nonEmpty.map(({ partition, result }) => {
      const codecs = new Set(result.flatMap(({ compression }) => Object.keys(compression)))
      return [
        partition,
        formatCount(result.length),
        formatCount(result.reduce((sum, { records }) => sum + records, 0)),
        formatBytes(result.reduce((sum, { size }) => sum + size, 0)),
        [...codecs].join(' '),
        formatMinute(greatest(result.map(({ lastTimestamp }) => lastTimestamp ?? -1n))),
      ]
    }),
    ...options,
  })
  return `${table}\n`
}

/**
 * Returns the partitions whose last stable offset is held back, and the transactional ids that the
 * coordinator knows.
 */
export function transactionsOverview(
  rows: readonly ResultOfPartition<PartitionTransactionState>[],
  ids: readonly TransactionalId[],
  options: TextOptions = {},
): string {
  const names = new Map(ids.map((id) => [id.producerId, escapeLine(id.transactionalId)]))
  const blocked = rows.filter(
    ({ result }) => result.open.length > 0 || isStableOffsetBlocked(result),
  )
  const parts: string[] = []
  if (blocked.length === 0) parts.push('No transaction blocks read_committed consumers.')
  else {
    const table = renderTable({
      head: ['partition', 'last stable', 'open', 'held by', 'since'],
      align: ['left', 'right', 'right', 'left', 'left'],
      rows: blocked.map(({ partition, result }) => [
        partition,
        result.lastStableOffset.toString(),
        formatCount(result.open.length),
        ...holderCells(result, names),
      ]),
      ...options,
    })
    parts.push(table)
  }
  if (ids.length > 0) {
    const table = renderTable({
      head: ['transactional id', 'producer', 'epoch', 'state', 'last change'],
      align: ['left', 'right', 'right', 'left', 'left'],
      rows: ids.map((id) => [
        escapeLine(id.transactionalId),
        id.producerId.toString(),
        String(id.producerEpoch),
        id.state,
        formatTime(id.lastUpdateTimestamp),
      ]),
      ...options,
    })
    parts.push(table)
  }
  if (rows.some(({ result }) => result.hasCompleted)) {
    parts.push('Completed transactions are left out: --all lists them.')
  }
  return `${parts.join('\n\n')}\n`
}

/**
 * Whether a transaction holds the last stable offset back: one that is `open`, or an `unreplicated`
 * one, which has ended, but whose marker is not below the high watermark yet.
 */
function isStableOffsetBlocked({ holder }: PartitionTransactionState): boolean {
  return holder.kind === 'open' || holder.kind === 'unreplicated'
}

function holderCells(
  { holder }: PartitionTransactionState,
  names: ReadonlyMap<bigint, string>,
): readonly [by: string, since: string] {
  if (holder.kind === 'unreplicated') return ['the high watermark', '']
  if (holder.kind !== 'open') return ['', '']
  const { producerId } = holder.transaction
  const by = names.get(producerId) ?? `producer ${producerId}`
  return [by, holder.since === undefined ? '' : formatTime(holder.since)]
}
