import { escapeLine } from '../../base/text/escape.ts'
import { OFFSETS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import type {
  ClusterTransaction,
  ClusterTransactions,
} from '../../operations/cluster/transactions/transactions.ts'
import { formatCount, formatDuration, plural, renderTable, textWidth } from '../table.ts'
import { wrap } from '../wrap.ts'

interface Options {
  /** The action on hanging transactions: only list them, plan their abort, or abort them. */
  readonly mode: 'list' | 'plan' | 'execute'
  /**
   * Whether the list is complete. If it is not, an error says what is missing, and the text does
   * not claim that nothing hangs.
   */
  readonly isComplete: boolean
  readonly width: number
  readonly color: boolean
}

/**
 * Renders the open transactions of a running cluster, for the `transactions` command. The modes
 * `plan` and `execute` leave out the live ones.
 */
export function clusterTransactionsText(
  { transactions }: ClusterTransactions,
  options: Options,
): string {
  const { mode, width, color } = options
  const listed = transactions.filter(({ status }) => mode === 'list' || status !== 'live')
  const summary = wrap(sentences(transactions, options).join(' '), textWidth(width))
  if (listed.length === 0) return `${summary}\n`
  const table = renderTable({
    head: ['partition', 'producer', 'offset', 'blocks', 'age', 'status', 'transactional id'],
    align: ['left', 'right', 'right', 'right', 'right', 'left', 'left'],
    names: [0, 6],
    rows: listed.map((each) => [
      `${each.topic}-${each.partition}`,
      each.producerId.toString(),
      each.firstOffset.toString(),
      each.blockedOffsets === null ? '' : formatCount(each.blockedOffsets),
      each.ageMs === null ? '' : formatDuration(each.ageMs),
      each.status,
      escapeLine(each.coordinator?.transactionalId ?? ''),
    ]),
    width,
    color,
  })
  return `${table}\n\n${summary}\n`
}

function sentences(all: readonly ClusterTransaction[], { mode, isComplete }: Options): string[] {
  const having = (status: ClusterTransaction['status']): readonly ClusterTransaction[] =>
    all.filter((each) => each.status === status)
  const [hanging, aborted] = [having('hanging'), having('aborted')]
  const texts: string[] = []
  if (aborted.length > 0)
    texts.push(`${plural(aborted.length, 'transaction was', 'transactions were')} aborted.`)
  if (hanging.length > 0) {
    texts.push(`${plural(hanging.length, 'transaction hangs', 'transactions hang')}.`)
    if (hanging.some(({ topic }) => topic === OFFSETS_TOPIC)) texts.push(OFFSETS_TOPIC_WARNING)
    const them = hanging.length === 1 ? 'it' : 'them'
    if (mode === 'list') texts.push(`--abort-hanging --execute aborts ${them}.`)
    if (mode === 'plan') texts.push(`Nothing was changed. --execute aborts ${them}.`)
  }
  if (texts.length > 0) return texts
  if (!isComplete) return ['No transaction is known to hang.']
  return [all.length === 0 ? 'No open transactions.' : 'No transaction hangs.']
}

const OFFSETS_TOPIC_WARNING = `In ${OFFSETS_TOPIC} that stops compaction, and consumers that wait for its offsets cannot start.`
