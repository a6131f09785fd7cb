/**
 * Renders the result of `diff` for the log directories of a whole cluster: the state of each
 * replica, and what electing it as the leader would lose.
 */
import { dirname } from 'node:path'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { DamagedOffsets } from '../../operations/diff/replica-log.ts'
import type { Loss } from '../../operations/diff/replica-losses.ts'
import type { PartitionStates, ReplicaState } from '../../operations/diff/cluster.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { formatCount, formatOffsets, plural, renderTable, textWidth } from '../table.ts'
import { wrap, wrapHint } from '../wrap.ts'
import type { RepairCommandText } from '../../sources/hints.ts'

/** The maximum number of damaged ranges that are listed for one replica. */
const SHOWN_DAMAGE = 3

const STATE_TEXTS: Readonly<Record<ReplicaState['state'], string>> = {
  complete: 'complete',
  behind: 'behind',
  incomplete: 'incomplete',
  diverged: 'diverged',
  damaged: 'damaged',
  missing: 'missing',
  'other-topic': 'another topic id',
}

export interface ClusterDiffLayout {
  readonly width: number
  readonly color: boolean
  /** Whether the partitions whose replicas agree get rows too. */
  readonly showsAll: boolean
  /**
   * Words a repair command for a hint. It is undefined if the replicas are not on a disk, and so
   * cannot be repaired.
   */
  readonly repairCommand: RepairCommandText | undefined
}

/**
 * Returns a row for each replica of the partitions that differ, then their damage, and finally the
 * totals.
 */
export function clusterDiffText(
  partitions: readonly PartitionStates[],
  layout: ClusterDiffLayout,
): string {
  const { width, color, showsAll } = layout
  const rows = partitions.filter(({ same }) => showsAll || !same).flatMap(rowsOf)
  const table = (): string =>
    renderTable({
      head: ['partition', 'broker', 'last\nepoch', 'log\nend', 'state', 'records lost\nif elected'],
      align: ['left', 'left', 'right', 'right', 'left', 'right'],
      rows,
      width,
      color,
    })
  const blocks = [
    ...(rows.length > 0 ? [table()] : []),
    ...partitions.flatMap(({ replicas }) =>
      replicas.filter(({ state }) => state === 'damaged').map((each) => damageText(each, layout)),
    ),
    sumsOf(partitions)
      .map((line) => wrap(line, textWidth(width)))
      .join('\n'),
  ]
  return `${blocks.join('\n\n')}\n`
}

function rowsOf({ partition, replicas }: PartitionStates): string[][] {
  return replicas.map((replica) => {
    const { broker, path, log, lost } = replica
    const isBrokerUnique =
      broker !== null && replicas.every((each) => each === replica || each.broker !== broker)
    return [
      partition,
      isBrokerUnique || path === null ? String(broker) : dirname(path),
      log === null || log.lastEpoch < 0 ? '' : String(log.lastEpoch),
      log?.logEndOffset.toString() ?? '',
      stateText(replica),
      formatCount(lost.records),
    ]
  })
}

function stateText({ isBest, isAssigned, state, divergence }: ReplicaState): string {
  const parts = isBest ? ['best'] : []
  if (state !== 'diverged' && !(isBest && state === 'complete')) parts.push(STATE_TEXTS[state])
  if (divergence !== null) {
    const { offset, epoch } = divergence
    parts.push(`diverged at offset ${offset}${epoch < 0 ? '' : ` (epoch ${epoch})`}`)
  }
  if (isAssigned === false) parts.push('not assigned')
  return parts.join(', ')
}

function damageText(replica: ReplicaState, layout: ClusterDiffLayout): string {
  const { repairCommand } = layout
  const width = textWidth(layout.width)
  const { damage, moreDamage, repairFrom } = replica
  const path = replica.path ?? ''
  const places = damage.slice(0, SHOWN_DAMAGE).map(placeText)
  const more = damage.length - places.length + moreDamage
  if (more > 0) places.push(`and ${plural(more, 'more place')}`)
  const from = repairFrom.flatMap((each) => ['--from', each])
  const hint =
    repairCommand !== undefined && repairFrom.length > 0
      ? `"${repairCommand('recover', path, ...from)}" copies the intact batches`
      : `"kafkats verify ${shellQuoted(path)}" says what can be done`
  return [
    wrap(`Damaged in ${path}:`, width),
    ...places.map((line) => wrap(line, width - 2).replace(/^/gm, '  ')),
    wrapHint(hint, width),
  ].join('\n')
}

function placeText({ firstOffset, lastOffset, place, message }: DamagedOffsets): string {
  const offsets =
    lastOffset === null ? `at offset ${firstOffset}` : formatOffsets(firstOffset, lastOffset)
  return `${offsets}${place === null ? '' : `, byte ${place.position} of ${place.file}`}: ${message}`
}

/**
 * Returns the totals and conclusions. They are printed last, where they stay in view below a long
 * table.
 */
function sumsOf(partitions: readonly PartitionStates[]): string[] {
  const replicas = partitions.flatMap((each) => each.replicas)
  const best = replicas.filter(({ isBest }) => isBest)
  const agreeingCount = partitions.filter(({ same }) => same).length
  const lines = [
    `The replicas agree in ${formatCount(agreeingCount)} of ${plural(partitions.length, 'partition')}.`,
    ...(partitions.length - agreeingCount > 1 ? brokerLines(replicas) : []),
  ]
  const withoutReplica = partitions.filter((each) => !each.replicas.some(({ isBest }) => isBest))
  if (withoutReplica.length > 0)
    lines.push(`None of these brokers has a replica of ${namesOf(withoutReplica)}.`)
  const unreadable = partitions.filter(({ unreadableOffsets }) => unreadableOffsets > 0n)
  if (unreadable.length > 0) {
    const count = unreadable.reduce((sum, each) => sum + each.unreadableOffsets, 0n)
    lines.push(
      `In ${namesOf(unreadable)}, ${plural(count, 'offset is', 'offsets are')} intact in no replica.`,
    )
  }
  // An election is worth describing only if some partition has replicas, and they disagree.
  if (agreeingCount + withoutReplica.length < partitions.length)
    lines.push(lossLine(best.map(({ lost }) => lost)))
  // The replicas are ranked with the best first. In these partitions the best is not complete,
  // although another one is.
  const avoidable = partitions.filter(
    ({ replicas: [first, ...others] }) =>
      first?.state !== 'complete' && others.some(({ state }) => state === 'complete'),
  )
  if (avoidable.length > 0) {
    lines.push(
      `In ${namesOf(avoidable)}, elect a complete replica instead: the ranking looks only at the ends of the logs.`,
    )
  }
  if (replicas.some(({ divergence }) => divergence !== null))
    lines.push('The latest leader epoch decides which is best, and not the smallest loss.')
  const removed = best.reduce((sum, { removedRecords }) => sum + removedRecords, 0)
  if (removed > 0) {
    lines.push(
      `Other replicas still have ${plural(removed, 'record')} that retention or compaction removed from the best ones.`,
    )
  }
  return lines
}

function namesOf(partitions: readonly PartitionStates[]): string {
  return namesText(partitions.map(({ partition }) => partition))
}

function brokerLines(replicas: readonly ReplicaState[]): string[] {
  return [...Map.groupBy(replicas, ({ broker }) => broker)]
    .sort(([a], [b]) => (a ?? Infinity) - (b ?? Infinity))
    .map(([broker, own]) => {
      const counts = Object.entries(STATE_TEXTS).flatMap(([state, text]) => {
        const count = own.filter((each) => each.state === state).length
        return count === 0
          ? []
          : `${formatCount(count)} ${state === 'other-topic' ? 'with ' : ''}${text}`
      })
      return `Broker ${broker ?? 'without an id'}: ${counts.join(', ')}.`
    })
}

function lossLine(losses: readonly Loss[]): string {
  const all = losses.reduce((sum, { records }) => sum + records, 0)
  const diverged = losses.reduce((sum, { divergedRecords }) => sum + divergedRecords, 0)
  const parts = [
    ...(diverged > 0 ? [`${plural(diverged, 'record')} that only diverged ones have`] : []),
    ...(all > diverged ? [`${plural(all - diverged, 'record')} that others have intact`] : []),
  ]
  return `Electing the best replicas loses ${parts.join(', and ') || 'nothing that the others have'}.`
}
