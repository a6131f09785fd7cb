/**
 * Reports the brokers that are absent, the log directories that are offline, and the partitions that
 * lack a leader or in-sync replicas. Each such partition is counted once, in the finding of its
 * cause. If that cause keeps a partition from taking writes, the finding has the code of that effect.
 */
import { ERROR_CODES, errorName } from '../../../base/error-codes.ts'
import { shellQuoted } from '../../../base/text/shell-quoted.ts'
import { isTopicFailure, topicConfigsRequest } from '../../../kafka/client/catalog.ts'
import { DESCRIBE_CONFIGS } from '../../../kafka/client/exchanges.ts'
import { clusterError, refusal } from '../../../kafka/client/refusal.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import type { SizedBroker } from '../../summary/replica-sizes.ts'
import {
  addClusterQuestion,
  brokersText,
  type ClusterCheck,
  kafkaCommand,
  kafkatsCommand,
} from './check.ts'
import { describeBrokers, type PartitionState, replicationFactorOf } from './state.ts'

const MIN_ISR = 'min.insync.replicas'

/** What a partition suffers from, the worst first, worded for one partition and for several. */
const EFFECTS = {
  'C1-no-leader': ['has no leader', 'have no leader'],
  'C2-below-min-isr': ['is below min.insync.replicas', 'are below min.insync.replicas'],
  'C7-under-replicated': ['is under-replicated', 'are under-replicated'],
} as const
type Effect = keyof typeof EFFECTS

interface Affected extends PartitionState {
  readonly effect: Effect
  /** The replicas that are offline or not in sync. */
  readonly missing: readonly number[]
}

export async function reportReplicas(
  check: ClusterCheck,
  brokers: readonly SizedBroker[],
): Promise<void> {
  const { absent, partitions, metadata } = check.state
  let rest = await affectedPartitions(check)
  const takeCausedBy = (ids: readonly number[]): Affected[] => {
    const isCaused = ({ missing }: Affected): boolean => missing.some((id) => ids.includes(id))
    const caused = rest.filter(isCaused)
    rest = rest.filter((each) => !isCaused(each))
    return caused
  }
  if (absent.length > 0) reportAbsent(check, takeCausedBy(absent))
  for (const { nodeId: id } of metadata.brokers.toSorted((a, b) => a.nodeId - b.nodeId)) {
    const logDirs = brokers.find((broker) => broker.id === id)?.logDirs ?? []
    const paths = logDirs.flatMap(({ path, error }) => (error === null ? [] : path))
    // An offline replica on a broker that is up shows the failure to a user who may not ask for the
    // directories.
    const hasOfflineReplica = rest.some(({ offline }) => offline.includes(id))
    if (paths.length === 0 && !hasOfflineReplica) continue
    const caused = takeCausedBy([id])
    if (caused.length > 0 || check.options.topic === undefined)
      reportOffline(check, id, paths, caused)
  }
  reportLagging(check, rest)
  reportNotes(check, partitions)
}

async function affectedPartitions(check: ClusterCheck): Promise<Affected[]> {
  const { cluster, state } = check
  // Since Kafka 3.7, which brought version 1 of DescribeCluster, a leader lowers
  // min.insync.replicas to the number of replicas. A whole ISR then needs no look at the configs.
  const isCapped = (await describeBrokers(cluster, 1)) !== undefined
  const candidates = isCapped ? [...state.degraded] : state.partitions
  const minIsrs = await readMinIsrs(
    check,
    candidates.flatMap(({ topic, leader }) => (leader < 0 ? [] : topic)),
  )
  return candidates.flatMap((partition) => {
    const { topic, leader, replicas, isr, offline } = partition
    const cap = isCapped ? replicationFactorOf(partition) : Infinity
    const isBelowMinIsr = isr.length < Math.min(minIsrs.get(topic) ?? 0, cap)
    const hasTooFewReplicas = isBelowMinIsr && isr.length === replicas.length
    if (!state.degraded.has(partition) && !hasTooFewReplicas) return []
    const effect =
      leader < 0 ? 'C1-no-leader' : isBelowMinIsr ? 'C2-below-min-isr' : 'C7-under-replicated'
    // The last replica of a partition without a leader may stay in the ISR although it is down.
    const missing = replicas.filter(
      (id) => !isr.includes(id) || offline.includes(id) || state.absent.includes(id),
    )
    return { ...partition, effect, missing }
  })
}

async function readMinIsrs(
  { cluster, notChecked }: ClusterCheck,
  topics: readonly string[],
): Promise<ReadonlyMap<string, number>> {
  const minIsrs = new Map<string, number>()
  if (topics.length === 0) return minIsrs
  const request = topicConfigsRequest([...new Set(topics)], [MIN_ISR])
  try {
    const { results } = await cluster.retrying(() => cluster.sendToAny(DESCRIBE_CONFIGS, request))
    for (const { errorCode, resourceName: topic, configs } of results) {
      minIsrs.set(topic, Number(configs.find(({ name }) => name === MIN_ISR)?.value ?? 0))
      if (!isTopicFailure(errorCode)) continue
      const isDenied = errorCode === ERROR_CODES.TOPIC_AUTHORIZATION_FAILED
      const hint = "the cluster's ACLs must allow the user to DESCRIBE_CONFIGS of the topics"
      const message = 'the configs are not described'
      notChecked.add(MIN_ISR, refusal(errorName(errorCode), message, isDenied ? { hint } : {}))
    }
  } catch (error) {
    notChecked.add(MIN_ISR, clusterError(error))
  }
  return minIsrs
}

function reportAbsent(check: ClusterCheck, caused: readonly Affected[]): void {
  const { absent, partitions } = check.state
  const [subject, isOne] = [brokersText(absent), absent.length === 1]
  const hints = [
    `start ${subject}, or read in ${isOne ? 'its log why it is' : 'their logs why they are'} cut off from the controllers`,
    '"kafkats verify LOG_DIR" tells whether a broker can start',
  ]
  const unused = absent.find((id) => partitions.every(({ replicas }) => !replicas.includes(id)))
  if (unused !== undefined) {
    const command = kafkaCommand(check, 'kafka-cluster.sh unregister', `--id ${unused}`)
    hints.push(`if broker ${unused} is gone for good, ${command} removes it`)
  }
  const electable = caused.find(
    ({ leader, replicas }) => leader < 0 && replicas.some((id) => !absent.includes(id)),
  )
  if (electable !== undefined) hints.push(`as a last resort, ${uncleanElection(check, electable)}`)
  const effect = worstEffect(caused)
  check.reporter.report(
    effect === 'C7-under-replicated' ? 'C6-broker-absent' : effect,
    { file: subject, brokers: absent, partitions: namesOf(caused) },
    withEffects(`${subject} ${isOne ? 'is' : 'are'} down or fenced`, caused),
    hints.join('; '),
  )
}

function uncleanElection(check: ClusterCheck, { topic, partition, name }: PartitionState): string {
  const flags = `--election-type unclean --topic ${shellQuoted(topic)} --partition ${partition}`
  return `${kafkaCommand(check, 'kafka-leader-election.sh', flags)} gives ${name} a leader that may lack records`
}

function worstEffect(affected: readonly Affected[]): Effect {
  const has = (code: Effect): boolean => affected.some(({ effect }) => effect === code)
  return (['C1-no-leader', 'C2-below-min-isr'] as const).find(has) ?? 'C7-under-replicated'
}

function reportOffline(
  { reporter }: ClusterCheck,
  id: number,
  paths: readonly string[],
  caused: readonly Affected[],
): void {
  const subject = paths.length === 0 ? 'a log directory' : namesText(paths)
  reporter.report(
    'C3-log-dir-offline',
    { file: `broker ${id}`, brokers: [id], partitions: namesOf(caused) },
    withEffects(`${subject} ${paths.length > 1 ? 'are' : 'is'} offline`, caused),
    `repair the disk or make room on it, and restart broker ${id}; on its machine, "kafkats verify ${paths.map(shellQuoted).join(' ') || 'LOG_DIR'}" shows what is damaged`,
  )
}

/** Reports the partitions whose brokers and log directories are all up. */
function reportLagging(check: ClusterCheck, affected: readonly Affected[]): void {
  const {
    leaderless = [],
    tooFew = [],
    lagging = [],
  } = Object.groupBy(affected, ({ leader, missing }) =>
    leader < 0 ? 'leaderless' : missing.length === 0 ? 'tooFew' : 'lagging',
  )
  if (leaderless[0] !== undefined) {
    check.reporter.report(
      'C1-no-leader',
      { file: check.cluster.bootstrap, partitions: namesOf(leaderless) },
      withEffects('no replica is known to have all committed records', leaderless),
      uncleanElection(check, leaderless[0]),
    )
  }
  if (tooFew.length > 0) {
    check.reporter.report(
      'C2-below-min-isr',
      { file: check.cluster.bootstrap, partitions: namesOf(tooFew) },
      withEffects('there are too few replicas', tooFew),
      `add replicas, or lower ${MIN_ISR} of the topic`,
    )
  }
  if (lagging[0] === undefined) return
  const behind = lagging.flatMap(({ missing, adding = [] }) =>
    missing.filter((id) => !adding.includes(id)),
  )
  const ids = [...new Set(behind)].sort((a, b) => a - b)
  check.reporter.report(
    worstEffect(lagging),
    { file: brokersText(ids), brokers: ids, partitions: namesOf(lagging) },
    withEffects(`${brokersText(ids)} ${ids.length === 1 ? 'has' : 'have'} fallen behind`, lagging),
    `a follower catches up by itself after a restart; if ${kafkatsCommand(check, 'metadata', '--topic', lagging[0].topic)} keeps showing it out of sync, look for a replication throttle, and for fetch errors in its log`,
  )
}

function reportNotes(check: ClusterCheck, partitions: readonly PartitionState[]): void {
  const { reporter, cluster, state } = check
  if (state.reassignmentError !== undefined)
    addClusterQuestion(check, 'the reassignments', state.reassignmentError)
  const moving = partitions.filter(({ adding }) => adding !== undefined)
  if (moving.length > 0) {
    reporter.report(
      'C9-reassignment',
      { file: cluster.bootstrap, partitions: namesOf(moving) },
      countedText(moving, ['is being reassigned', 'are being reassigned']),
      `${kafkaCommand(check, 'kafka-reassign-partitions.sh', '--list')} shows the new replicas`,
    )
  }
  // Only a preferred replica that is in sync can be elected. Any other has its own finding.
  const displaced = partitions.filter(
    ({ leader, replicas: [preferred = leader], isr, adding }) =>
      leader >= 0 && leader !== preferred && isr.includes(preferred) && adding === undefined,
  )
  if (displaced.length === 0) return
  const flags = '--election-type preferred --all-topic-partitions'
  reporter.report(
    'C10-leader-not-preferred',
    { file: cluster.bootstrap, partitions: namesOf(displaced) },
    countedText(displaced, [
      'is not led by its preferred replica',
      'are not led by their preferred replicas',
    ]),
    `${kafkaCommand(check, 'kafka-leader-election.sh', flags)} moves the leaders back`,
  )
}

/** Words a cause and its effects, such as `broker 3 is down or fenced, and orders-0 has no leader`. */
function withEffects(cause: string, affected: readonly Affected[]): string {
  const effects = Object.entries(EFFECTS).flatMap(([code, verbs]) => {
    const own = affected.filter(({ effect }) => effect === code)
    return own.length === 0 ? [] : countedText(own, verbs)
  })
  return effects.length === 0 ? cause : `${cause}, and ${effects.join('; ')}`
}

function countedText(
  partitions: readonly PartitionState[],
  [one, many]: readonly [string, string],
): string {
  if (partitions.length === 1) return `${partitions[0]?.name} ${one}`
  const topics = [...new Set(partitions.map(({ topic }) => topic))]
  return `${partitions.length} partitions of ${namesText(topics)} ${many}`
}

function namesOf(partitions: readonly PartitionState[]): string[] {
  return partitions.map(({ name }) => name)
}
