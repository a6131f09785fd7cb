/**
 * The entry of `verify --bootstrap-server`, which judges a running cluster. Every request that it
 * sends only reads, and none makes a broker create a topic, not even an internal one.
 */
import { performance } from '../../../base/platform/timers.ts'
import { partitionsOfTopic } from '../../../kafka/client/cluster-partition.ts'
import {
  type Cluster,
  type ClusterClientOptions,
  withCluster,
} from '../../../kafka/client/cluster.ts'
import { type Finding, FindingReporter, isAtLeast } from '../../../sources/finding.ts'
import { type ClusterCheck, type ClusterCheckOptions, NotChecked } from './check.ts'
import { checkReplicas, type DeepTotals } from './deep.ts'
import { findGroupLosses, reportGroupLosses } from './groups.ts'
import { readLogDirs, reportLogDirs } from './log-dirs.ts'
import { reportReplicas } from './replicas.ts'
import { readState } from './state.ts'
import { findHanging, reportHanging } from './transactions.ts'

export interface VerifyClusterOptions extends ClusterCheckOptions {
  /** Whether to read every replica too. */
  readonly deep?: boolean | undefined
  /** The lowest severity that makes `ok` false. The default is `error`. */
  readonly failOn?: 'error' | 'warning' | undefined
  /** Receives each finding as it is found. */
  readonly onFinding?: ((finding: Finding) => void) | undefined
}

export interface ClusterVerdict {
  /** Whether nothing was found that is at least as severe as `failOn`. */
  readonly ok: boolean
  /** The number of brokers that are up. */
  readonly brokers: number
  /** The number of topics that were checked, with Kafka's internal ones. */
  readonly topics: number
  readonly partitions: number
  /** The number of groups whose offsets were checked. */
  readonly groups: number
  /** What `--deep` has read. */
  readonly deep?: DeepTotals
  readonly seconds: number
  readonly findings: readonly Finding[]
}

/** Connects to a cluster, and returns its {@link clusterVerdict}. */
export function verifyCluster(
  connection: ClusterClientOptions,
  options: VerifyClusterOptions,
): Promise<ClusterVerdict> {
  return withCluster(connection, (cluster) => clusterVerdict(cluster, options))
}

/**
 * Checks the brokers, partitions, transactions and groups of a cluster. A question that gets no
 * answer becomes a finding, and only a cluster that does not describe its topics makes this throw.
 */
export async function clusterVerdict(
  cluster: Cluster,
  options: VerifyClusterOptions = {},
): Promise<ClusterVerdict> {
  const { failOn = 'error', onFinding } = options
  const startedAt = performance.now()
  const findings: Finding[] = []
  const reporter = new FindingReporter((finding) => {
    findings.push(finding)
    onFinding?.(finding)
  })
  const { topic, partition } = options
  // This throws for a topic or a partition that does not exist.
  if (topic !== undefined) await partitionsOfTopic(cluster, topic, { partition })
  const [logDirs, transactions, losses] = await Promise.all([
    readLogDirs(cluster, options),
    findHanging(cluster, options),
    findGroupLosses(cluster, options),
  ])
  // The state is read last, because the questions above wait until a dead broker is fenced.
  const state = await readState(cluster, options)
  const check: ClusterCheck = { cluster, options, state, reporter, notChecked: new NotChecked() }
  await reportReplicas(check, logDirs)
  await reportLogDirs(check, logDirs)
  reportHanging(check, transactions)
  reportGroupLosses(check, losses)
  const deep = options.deep === true ? await checkReplicas(check) : undefined
  check.notChecked.report(check)
  reporter.flush()
  return {
    ok: !findings.some(({ severity }) => isAtLeast(severity, failOn)),
    brokers: state.metadata.brokers.length,
    topics: new Set(state.partitions.map((each) => each.topic)).size,
    partitions: state.partitions.length,
    groups: losses.groupCount,
    ...(deep !== undefined && { deep }),
    seconds: Math.round(performance.now() - startedAt) / 1000,
    findings,
  }
}
