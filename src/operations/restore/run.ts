import {
  type Cluster,
  type ClusterClientOptions,
  reworded,
  withCluster,
} from '../../kafka/client/cluster.ts'
import { nonEmptyGroupError } from '../../kafka/client/group-coordinator.ts'
import { isClusterError } from '../../kafka/client/refusal.ts'
import { mapInChunks } from '../../base/concurrency/map-in-chunks.ts'
import { BrokerRefusedError, type KafkatsError, LossNotAcceptedError } from '../../base/errors.ts'
import { tombstonesText } from '../../kafka/internal-topics/placement/mirror-state.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import type { Source } from '../../sources/locate/source.ts'
import type { OperationOptions } from '../../sources/operation.ts'
import type { ThroughputLimit } from '../append/throughput.ts'
import { commitToCluster } from '../cluster/commit-offsets.ts'
import { decideOffsets } from './group-offsets.ts'
import {
  type RestorePlanOptions,
  planRestore,
  type RestorePlan,
  restoredTopicOf,
} from './restore-plan.ts'
import { readProgress } from './progress.ts'
import { readBack } from './read-back.ts'
import type { ClusterRestore, RestoredOffset } from './result.ts'
import { importSchemas } from './import-schemas.ts'
import { planSchemas } from './schema-plan.ts'
import { sendRecords } from './send-records.ts'
import { SourceLease } from './source-lease.ts'
import type { OnRead } from './source-log.ts'
import { SuspendedTopic } from './suspended-topic.ts'
import { joinedNotes, type TopicNote } from './topic-notes.ts'
import { isIncomplete, type TopicPlan } from './topic-plan.ts'

export interface RestoreOptions extends RestorePlanOptions {
  readonly dryRun: boolean
  /**
   * Whether the readable records of a damaged source are restored. Otherwise damage stops the
   * restore.
   */
  readonly skipDamaged: boolean
  /** Whether the restored records are read back and compared with the source. */
  readonly compares: boolean
  readonly limit?: ThroughputLimit | undefined
  readonly onPlan: (plan: ClusterRestore) => void
  /** Asks the user for confirmation before the first write. */
  readonly confirms: (plan: ClusterRestore) => Promise<boolean>
  /** Runs one pass over the source, and shows its progress. */
  readonly runPass: <T>(name: string, work: (options: OperationOptions) => Promise<T>) => Promise<T>
  /** Runs work that must tidy up after an interrupt, which it learns of by `signal`. */
  readonly deferringSignals: (work: (signal: AbortSignal) => Promise<void>) => Promise<void>
  /** Receives each error after which the restore still returns a result. */
  readonly onError: (error: KafkatsError) => void
}

/**
 * Restores topics and the offsets of their groups into a running cluster. The remaining work
 * follows from the cluster and the restore journal (operations/restore/restore-journal.ts), so the
 * process may end at any point, and the same command continues it. The schemas come first, so
 * that each record can be decoded, and the offsets last, so that no group points at a record that
 * is not there.
 *
 * Throws as {@link planRestore}, and BrokerRefusedError or BrokerUnreachableError while it writes.
 */
export function restoreIntoCluster(
  connection: ClusterClientOptions,
  source: Source,
  options: RestoreOptions,
): Promise<ClusterRestore> {
  const lease = new SourceLease(source, options.dryRun)
  return withCluster(connection, async (cluster) => {
    const { registry, skipDamaged } = options
    const schemas = registry && (await planSchemas(registry, source, skipDamaged))
    const plan = await options.runPass('Checking', (progress) =>
      planRestore(cluster, source, { ...options, ...progress }, lease),
    )
    const summary = { ...plan.summary, ...(schemas && { schemas: schemas.summary }) }
    options.onPlan(summary)
    const refusals = skipDamaged ? [] : sourceRefusals(plan)
    for (const error of refusals) options.onError(error)
    if (refusals.length > 0) return summary
    if (options.dryRun) reportMembers(summary.offsets, options)
    if (options.dryRun || !(await options.confirms(summary))) return summary
    if (schemas !== undefined)
      await options.deferringSignals((signal) =>
        importSchemas(schemas, signal, (text) => source.note(text)),
      )
    lease.beginWriting(plan.topics)
    try {
      const restored = await restoreTopics(plan, options, (text) => source.note(text))
      const offsets = await restoreOffsets(cluster, plan, options)
      lease.finish(offsets)
      return { ...summary, executed: true, ...restored, offsets }
    } catch (error) {
      // A BrokerRefusedError without a Kafka error code means that the topic has changed, so a
      // repeated restore could not continue.
      const isFinal = error instanceof BrokerRefusedError && error.kafkaError === undefined
      if (!isClusterError(error) || isFinal) throw error
      const hints = [
        error.hint ?? [],
        'the restore is incomplete, and the same command continues it',
      ]
      throw reworded(error, error.message, hints.flat().join('; '))
    }
  }).finally(() => lease.close())
}

/** Returns the errors that stop the restore unless `--skip-damaged` is given. */
function sourceRefusals({ summary, topics }: RestorePlan): KafkatsError[] {
  const errors: KafkatsError[] = []
  if (summary.damage.length > 0) {
    errors.push(
      new LossNotAcceptedError('nothing was changed, because the source is damaged', {
        hint: 'repair it first ("kafkats verify" on the directory says how), or restore the rest with --skip-damaged; the lacking records cannot be added afterwards',
      }),
    )
  }
  const doubtful = topics.filter(({ source }) => source.mayLackTombstones)
  if (doubtful.length > 0) {
    const text = tombstonesText(namesText(doubtful.map(({ source }) => source.name)))
    const count = doubtful
      .flatMap(({ partitions }) => partitions)
      .reduce((sum, { records }) => sum + records, 0)
    errors.push(
      new LossNotAcceptedError(
        `${text} (${count} ${count === 1 ? 'record' : 'records'} in all); nothing was changed`,
        {
          hint: 'if the cluster still has the topics, "kafkats mirror" mends the mirror in its next run; otherwise leave the topics out with --exclude-topic, or restore them as they are with --skip-damaged',
        },
      ),
    )
  }
  return errors
}

async function restoreTopics(
  { topics }: RestorePlan,
  options: RestoreOptions,
  onNote: (text: string) => void,
): Promise<Pick<ClusterRestore, 'topics' | 'compared'>> {
  const incomplete = topics.filter(({ partitions }) => partitions.some(isIncomplete))
  const paths = topics.flatMap(({ partitions }) =>
    partitions.filter(isIncomplete).map(({ log }) => log.path),
  )
  const forEach = (
    name: string,
    work: (topic: TopicPlan, onRead: OnRead) => Promise<void>,
  ): Promise<void> =>
    options.runPass(name, async (progress) => {
      const onRead = readProgress(paths, progress)
      for (const topic of incomplete) await work(topic, onRead)
    })
  const suspended = topics.map((topic) => new SuspendedTopic(topic))
  const configure = async (
    step: (topic: SuspendedTopic) => TopicNote[] | Promise<TopicNote[]>,
  ): Promise<void> => {
    const notes = await mapInChunks(
      suspended,
      async (topic) => [topic.plan.target.name, await step(topic)] as const,
    )
    for (const text of joinedNotes(notes)) onNote(text)
  }
  let compared = options.compares
  const onLoss = (error: KafkatsError): void => {
    compared = false
    options.onError(error)
  }
  await configure((topic) => topic.begin())
  await configure((topic) => topic.suspend())
  const { limit } = options
  await forEach('Restoring', (topic, onRead) => sendRecords(topic, { onRead, onNote, limit }))
  if (options.compares)
    await forEach('Comparing', (topic, onRead) => readBack(topic, { onRead, onNote, onLoss }))
  await configure((topic) => topic.finish())
  return {
    compared,
    topics: suspended.map(({ plan, configs, expiringRecords }) =>
      restoredTopicOf({ ...plan, configs, expiringRecords }),
    ),
  }
}

async function restoreOffsets(
  cluster: Cluster,
  plan: RestorePlan,
  options: RestoreOptions,
): Promise<RestoredOffset[]> {
  const offsets = await decideOffsets(cluster, plan.offsets)
  const failures = await commitToCluster(
    cluster,
    offsets.filter(({ outcome }) => outcome === 'committed'),
  )
  reportMembers(offsets, options)
  for (const error of failures.values()) options.onError(error)
  return offsets.map((each) =>
    each.outcome === 'committed' && failures.has(each.groupId)
      ? { ...each, outcome: 'failed' }
      : each,
  )
}

function reportMembers(offsets: readonly RestoredOffset[], { onError }: RestoreOptions): void {
  const active = offsets.filter(({ outcome }) => outcome === 'has-members')
  for (const groupId of new Set(active.map((each) => each.groupId)))
    onError(nonEmptyGroupError(groupId))
}
