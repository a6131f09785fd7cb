/** Words the findings of `verify --bootstrap-server --deep`, once the replicas have been read. */
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import { offsetsAre } from '../../../sources/finding.ts'
import { brokersText, type ClusterCheck, kafkaCommandLine } from './check.ts'
import type { Fault } from './replica-comparison.ts'
import type { FetchedPartition, FetchedReplica } from './replica-reader.ts'

const STATES: Readonly<Record<Fault['kind'], string>> = {
  damaged: 'damaged',
  missing: 'missing',
  diverged: 'different',
}

/** Reports each range of offsets in which a replica is at fault, and names the sound replicas. */
export function reportFaults(check: ClusterCheck, partition: FetchedPartition): void {
  const { name, replicas, comparison } = partition
  if (comparison.firstGap !== undefined) {
    const { firstOffset, lastOffset } = comparison.firstGap
    check.reporter.report(
      'N2-offset-gap',
      { file: name, partitions: [name], offset: firstOffset },
      `${offsetsAre(firstOffset, lastOffset, 'in no replica')}, although the topic is not compacted`,
      'unless it was compacted earlier, run "kafkats verify" on the directory of a replica',
    )
  }
  const faultsOf = ({ faults }: FetchedReplica): Fault[] =>
    faults.filter(({ kind }) => kind !== 'missing' || !comparison.wasCompacted)
  const faulty = replicas.filter((replica) => faultsOf(replica).length > 0)
  if (faulty.length === 0) return
  const rest = replicas.filter((replica) => !faulty.includes(replica))
  const sound = idsOf(rest.filter(({ stopped }) => stopped === undefined))
  const verdict =
    sound.length === 0
      ? 'no replica is known to be sound'
      : `${brokersText(sound)} ${sound.length === 1 ? 'has a sound replica' : 'have sound replicas'}`
  const hint =
    sound.length === 0 ? SALVAGE_HINT : copyAgainHint(check, partition, idsOf(faulty), sound)
  for (const replica of faulty) {
    const faults = faultsOf(replica)
    for (const fault of faults) {
      const { kind, firstOffset, lastOffset, reason } = fault
      const isLast = fault === faults.at(-1)
      const more =
        isLast && replica.moreFaults > 0 ? `; ${replica.moreFaults} more ranges are not listed` : ''
      check.reporter.report(
        kind === 'diverged' ? 'C13-replica-diverged' : 'C12-replica-damaged',
        { file: name, brokers: [replica.broker], partitions: [name], offset: firstOffset },
        `${offsetsAre(firstOffset, lastOffset, STATES[kind])} on broker ${replica.broker} (${reason})${more}; ${verdict}`,
        // One step mends all faults of a partition, so it is given once.
        isLast && replica === faulty.at(-1) ? hint : undefined,
      )
    }
  }
}

const SALVAGE_HINT =
  'remove no replica, because each may have records that the others lack; on a stopped broker, "kafkats recover DIR --from REPLICA" repairs the partition from another replica or a backup'

/**
 * Words the two reassignments that make brokers delete their replicas and copy them again, which
 * needs no access to their disks.
 */
function copyAgainHint(
  check: ClusterCheck,
  { topic, partition, replicas }: FetchedPartition,
  faulty: readonly number[],
  sound: readonly number[],
): string {
  const reassign = (ids: readonly number[]): string => {
    const plan = JSON.stringify({ partitions: [{ topic, partition, replicas: ids }] })
    const flags = `--execute --reassignment-json-file <(echo '${plan}')`
    return kafkaCommandLine(check, 'kafka-reassign-partitions.sh', flags)
  }
  const all = idsOf(replicas)
  // The sound replicas come first, so that one of them leads if the leader is removed.
  const kept = [...new Set([...sound, ...all])].filter((id) => !faulty.includes(id))
  const hasDiverged = replicas.some(({ faults }) => faults.some(({ kind }) => kind === 'diverged'))
  const loss = hasDiverged ? ', which deletes the records that differ' : ''
  const steps = `take the partition from ${brokersText(faulty)}${loss}, and when that has finished, have it copied again:`
  return [steps, reassign(kept), reassign(all)].join('\n')
}

/** Names the replicas that failed as not checked, and those that only lag in a note. */
export function reportUnread(check: ClusterCheck, partitions: readonly FetchedPartition[]): void {
  const unread = partitions.flatMap(({ name, replicas }) =>
    replicas.flatMap(({ broker, stopped }) => (stopped ? { name, broker, ...stopped } : [])),
  )
  const byCause = Map.groupBy(unread, ({ error }) => error?.kafkaError ?? error?.message)
  for (const same of byCause.values()) {
    const names = [...new Set(same.map(({ name }) => name))]
    const brokers = [...new Set(idsOf(same))].sort((a, b) => a - b)
    const what = `the replicas of ${namesText(names)} on ${brokersText(brokers)}`
    const error = same[0]?.error
    if (error !== undefined) check.notChecked.add(what, error)
    else {
      check.reporter.report(
        'C14-replica-behind',
        { file: check.cluster.bootstrap, brokers, partitions: names },
        `${what} lag, and were read only as far as they reach`,
      )
    }
  }
}

function idsOf(replicas: readonly { readonly broker: number }[]): number[] {
  return replicas.map(({ broker }) => broker)
}
