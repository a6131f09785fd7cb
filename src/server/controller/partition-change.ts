/**
 * The test controller's rules for electing leaders and changing replicas, as pure functions. ELR
 * stands for eligible leader replicas (KIP-966): replicas outside the ISR that still have every
 * acknowledged record.
 */
import type { PartitionState } from '../../kafka/internal-topics/metadata/partition-state.ts'
import type { PartitionChangeRecord } from '../../kafka/protocol/messages/partition-change-record.ts'

export const NO_LEADER = -1
export const NO_LEADER_CHANGE = -2
/** Values of `leaderRecoveryState`. A leader is recovering after an unclean election. */
export const RECOVERED = 0
export const RECOVERING = 1
const NO_RECOVERY_CHANGE = -1

type BrokerIds = readonly number[]

/**
 * `online` keeps a leader that is still valid. `preferred` first tries the first replica. `unclean` is
 * `online`, but falls back on a replica that may lack acknowledged records.
 */
export type Election = 'online' | 'preferred' | 'unclean'

/** The change that is wanted for a partition. Omitted fields stay as they are. */
export interface PartitionTarget {
  readonly isr?: BrokerIds
  readonly replicas?: BrokerIds
  readonly addingReplicas?: BrokerIds
  readonly removingReplicas?: BrokerIds
  readonly leaderRecoveryState?: number
  readonly election?: Election
  /** A broker that has restarted after a crash. It may have lost records, so it is no longer eligible to lead. */
  readonly crashedBrokerId?: number
  /** A replica whose log directory has become known. */
  readonly directoryAssignment?: { readonly brokerId: number; readonly directoryId: string }
}

/** The facts about the cluster that a decision about a partition needs. */
export interface ElectionRules {
  readonly canLead: (brokerId: number) => boolean
  /** The log directory of a replica that is new to the partition. */
  readonly defaultDirectory: (brokerId: number) => string
  /** The topic's `min.insync.replicas`, but no more than its number of replicas. */
  readonly minIsr: number
  /** Whether the cluster tracks eligible leader replicas (ELR, KIP-966). */
  readonly hasElr: boolean
}

export type PartitionChange = Omit<PartitionChangeRecord, 'partitionId' | 'topicId'>

/**
 * Decides the leader, ISR and replicas that follow from a wanted change.
 *
 * Kafka: controller/PartitionChangeBuilder.java
 * @returns undefined if nothing changes
 */
export function buildPartitionChange(
  before: PartitionState,
  target: PartitionTarget,
  rules: ElectionRules,
): PartitionChange | undefined {
  const assignment = completeReassignment({ ...before, ...target })
  const { replicas } = assignment
  let { isr } = assignment
  let elr = eligibleReplicas(before, isr, target.crashedBrokerId, rules)
  let { leaderRecoveryState = before.leaderRecoveryState } = target

  const candidates = { replicas, isr, elr }
  const { leader, isUnclean } = elect(before, candidates, target.election ?? 'online', rules)
  if (leader !== before.leader && isUnclean) {
    isr = [leader]
    elr = []
    leaderRecoveryState = RECOVERING
  } else if (leader !== before.leader && elr.includes(leader)) {
    isr = [leader]
    elr = withoutBrokers(elr, [leader])
  }
  // Without ELR the last replica stays in the ISR, because nothing else remembers who may lead again.
  if (isr.length === 0 && !rules.hasElr) isr = before.isr

  // Naming the leader raises the leader epoch, which also stops the fetches of a removed replica.
  const hasNewEpoch =
    leader !== before.leader || withoutBrokers(before.replicas, replicas).length > 0
  const directories = replicas.map((id) =>
    id === target.directoryAssignment?.brokerId
      ? target.directoryAssignment.directoryId
      : (before.directories[before.replicas.indexOf(id)] ?? rules.defaultDirectory(id)),
  )
  const change: PartitionChange = {
    leader: hasNewEpoch ? leader : NO_LEADER_CHANGE,
    leaderRecoveryState:
      leaderRecoveryState === before.leaderRecoveryState ? NO_RECOVERY_CHANGE : leaderRecoveryState,
    isr: ifChanged(isr, before.isr),
    replicas: ifChanged(replicas, before.replicas),
    addingReplicas: ifChanged(assignment.addingReplicas, before.addingReplicas),
    removingReplicas: ifChanged(assignment.removingReplicas, before.removingReplicas),
    directories: ifChanged(directories, before.directories),
    eligibleLeaderReplicas: ifChanged(elr, before.eligibleLeaderReplicas),
    lastKnownElr: ifChanged(lastKnownLeader(before, isr, leader), before.lastKnownElr),
  }
  // A list that has not changed is null, so every array is a change.
  const hasChanges =
    hasNewEpoch ||
    change.leaderRecoveryState !== NO_RECOVERY_CHANGE ||
    Object.values(change).some((field) => Array.isArray(field))
  return hasChanges ? change : undefined
}

type Assignment = Pick<PartitionState, 'addingReplicas' | 'isr' | 'removingReplicas' | 'replicas'>

/**
 * Finishes a reassignment whose replicas are all in sync, and returns any other assignment
 * unchanged.
 *
 * Kafka: controller/PartitionReassignmentReplicas.java, maybeCompleteReassignment
 */
function completeReassignment(assignment: Assignment): Assignment {
  if (!isReassigning(assignment)) return assignment
  const isr = withoutBrokers(assignment.isr, assignment.removingReplicas)
  const replicas = withoutBrokers(assignment.replicas, assignment.removingReplicas)
  // Every replica that stays has to be in sync, not only those that were added.
  if (isr.length === 0 || withoutBrokers(replicas, isr).length > 0) return assignment
  return { isr, replicas, addingReplicas: [], removingReplicas: [] }
}

export function isReassigning({ addingReplicas, removingReplicas }: Assignment): boolean {
  return addingReplicas.length + removingReplicas.length > 0
}

/**
 * Returns the ELR that goes with a new ISR. The high watermark does not advance while the ISR is
 * below its minimum, so a replica that leaves the ISR then has every acknowledged record.
 */
function eligibleReplicas(
  before: PartitionState,
  isr: BrokerIds,
  crashed: number | undefined,
  { hasElr, minIsr }: ElectionRules,
): BrokerIds {
  if (!hasElr || isr.length >= minIsr) return []
  const candidates = new Set([...before.eligibleLeaderReplicas, ...before.isr])
  return [...candidates].filter((id) => !isr.includes(id) && id !== crashed).sort((a, b) => a - b)
}

function elect(
  before: PartitionState,
  { replicas, isr, elr }: Record<'elr' | 'isr' | 'replicas', BrokerIds>,
  election: Election,
  { canLead, hasElr }: ElectionRules,
): { readonly leader: number; readonly isUnclean: boolean } {
  // A clean leader has every acknowledged record: it is in the ISR, or in the ELR if the ISR is
  // empty.
  const cleanCandidates = isr.length > 0 ? isr : elr
  const order = [...(election === 'preferred' ? replicas.slice(0, 1) : []), before.leader]
  const clean = [...order, ...replicas].find((id) => cleanCandidates.includes(id) && canLead(id))
  if (clean !== undefined) return { leader: clean, isUnclean: false }
  // With an empty ISR and ELR, the last known leader is elected even if unclean elections are off.
  const fallbacks = [
    ...(hasElr && cleanCandidates.length === 0 ? before.lastKnownElr : []),
    ...(election === 'unclean' ? replicas : []),
  ]
  const unclean = fallbacks.find(canLead)
  return { leader: unclean ?? NO_LEADER, isUnclean: unclean !== undefined }
}

/** Kafka keeps the last leader of a partition with an empty ISR in the field `lastKnownElr`. */
function lastKnownLeader(before: PartitionState, isr: BrokerIds, leader: number): BrokerIds {
  if (leader !== NO_LEADER) return []
  return isr.length === 0 && before.isr.length > 0 ? [before.leader] : before.lastKnownElr
}

export function withoutBrokers(all: BrokerIds, unwanted: BrokerIds): BrokerIds {
  return all.filter((id) => !unwanted.includes(id))
}

/** Returns a list for a PartitionChangeRecord, in which null stands for an unchanged list. */
function ifChanged<Item>(next: readonly Item[], before: readonly Item[]): readonly Item[] | null {
  return next.length === before.length && next.every((item, i) => item === before[i]) ? null : next
}
