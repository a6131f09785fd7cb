import type {
  LastTransactions,
  OpenTransaction,
  StableOffsetHolder,
} from '../../operations/transactions/run.ts'
import { formatCount, formatTime, renderTable } from '../table.ts'
import { escapeLine } from '../../base/text/escape.ts'
import { markerCommand, type RepairCommandText } from '../../sources/hints.ts'

/**
 * Renders the result of the `transactions` command for one partition: what determines the last
 * stable offset, the open transactions, and the last completed ones.
 */
export function transactionsText(
  found: Pick<
    LastTransactions,
    'lastStableOffset' | 'open' | 'holder' | 'completed' | 'completedCount'
  >,
  options: {
    readonly dir: string
    readonly repairCommand: RepairCommandText
    readonly color?: boolean
    readonly width?: number
  },
): string {
  const { lastStableOffset, open, holder, completed, completedCount: count } = found
  const { color = false, width = 80 } = options
  const parts = [`Last stable offset ${lastStableOffset}: ${holderText(holder)}`]
  if (open.length === 0) parts.push('No open transactions.')
  else {
    const isCoordinated = open.some(({ coordinator }) => coordinator !== null)
    const table = renderTable({
      head: [
        'producer',
        'epoch',
        'first offset',
        'last written',
        ...(isCoordinated ? ['coordinator'] : []),
      ],
      align: ['right', 'right', 'right', 'left', ...(isCoordinated ? (['left'] as const) : [])],
      rows: open.map((each) => [
        each.producerId.toString(),
        String(each.producerEpoch),
        each.firstOffset.toString(),
        formatTime(each.lastTimestamp),
        ...(isCoordinated ? [coordinatorText(each)] : []),
      ]),
      color,
      width,
    })
    parts.push(`Open:\n${table}`)
    parts.push(...remedies(open, options.dir, options.repairCommand))
  }
  if (count === 0) parts.push('No completed transactions.')
  else {
    const table = renderTable({
      head: ['producer', 'first offset', 'marker', 'outcome'],
      align: ['right', 'right', 'right', 'left'],
      rows: completed.map((each) => [
        each.producerId.toString(),
        each.firstOffset.toString(),
        each.isMarkerLost === true ? 'lost' : each.lastOffset.toString(),
        each.outcome,
      ]),
      color,
      width,
    })
    const which =
      count > completed.length
        ? `the last ${completed.length} of ${formatCount(count)} (--all shows them all)`
        : formatCount(count)
    parts.push(`Completed, ${which}:\n${table}`)
  }
  return `${parts.join('\n\n')}\n`
}

const ENDED =
  'The producer state is wrong: it has a transaction open whose marker is in the\nlog. Stop the broker, and rebuild the state with:'
const HANGING =
  'A hanging transaction never gets a marker, because its coordinator has already\nended it or never knew this partition. On a running cluster, end it with:\n  kafkats transactions --bootstrap-server HOST:PORT --abort-hanging --execute\nOn a stopped broker, use:'

/**
 * Returns advice on how to end the open transactions that need it. An abort on top of a wrong
 * producer state would hide committed records, so that state must be rebuilt first.
 */
function remedies(
  open: readonly OpenTransaction[],
  dir: string,
  command: RepairCommandText,
): string[] {
  // A transaction has a `markerOffset` if its marker is in the log, so that only the producer state
  // has it open.
  if (open.some(({ markerOffset }) => markerOffset !== undefined)) {
    return [`${ENDED}\n  ${escapeLine(command('reindex', dir))}`]
  }
  const aborts = open
    .filter(({ coordinator }) => coordinator?.isHanging === true)
    .map(
      ({ producerId, producerEpoch }) =>
        `  ${escapeLine(markerCommand(dir, producerId, producerEpoch))} --abort`,
    )
  return aborts.length === 0 ? [] : [[HANGING, ...aborts].join('\n')]
}

function coordinatorText({ coordinator }: OpenTransaction): string {
  if (coordinator === null) return 'not here'
  const { transactionalId, state, isHanging } = coordinator
  return `${escapeLine(transactionalId)}: ${state}${isHanging ? ', so it hangs' : ''}`
}

function holderText(holder: StableOffsetHolder): string {
  switch (holder.kind) {
    case 'log-end':
      return 'this is the log end, so no transaction is open.'
    case 'high-watermark':
      return 'this is the high watermark; no transaction blocks it.'
    case 'open': {
      const { producerId, firstOffset } = holder.transaction
      const since = holder.since === undefined ? '' : ` of ${formatTime(holder.since)}`
      return `held by producer ${producerId}, whose transaction is open\nsince offset ${firstOffset}${since}.`
    }
    case 'unreplicated':
      return holder.transaction === undefined
        ? 'held by a transaction that ended above the\nhigh watermark.'
        : `held by producer ${holder.transaction.producerId}, whose transaction\nended at offset ${holder.transaction.lastOffset}, above the high watermark.`
  }
}
