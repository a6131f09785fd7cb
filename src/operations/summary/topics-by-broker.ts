import { InvalidArgumentError } from '../../base/errors.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { isChosen, type Source } from '../../sources/locate/source.ts'
import { walkToEnd } from '../../sources/operation.ts'
import { type BrokerSummary, sumByBroker } from './replica-sizes.ts'
import { measureReplicas, replicaBytesOf, type StoredReplicas } from './measure-replicas.ts'
import type { ListTopicsOptions } from './topics.ts'
import { omissionOf } from '../../sources/omission.ts'
import { survey } from '../../sources/locate/survey.ts'

/**
 * The work of `topics --by broker`: sums up the replicas that each broker holds, from the log
 * directories of one node or of a cluster. Every replica counts, and not only the best one of each
 * partition.
 */
export async function listBrokers(
  source: Source,
  options: ListTopicsOptions,
): Promise<readonly BrokerSummary[]> {
  if (source.topics?.isNamed(METADATA_TOPIC) === true) {
    throw new InvalidArgumentError(`a broker does not count ${METADATA_TOPIC} among its replicas`, {
      hint: '"kafkats metadata" shows its copies',
    })
  }
  // Reading this property throws if no directory has the selected topic.
  void source.chosen
  const walk = measureReplicas(source, { isWanted: (each) => isChosen(source, each) })
  const stored = await walkToEnd(walk, options)
  survey(source, 'metadata')
  if (options.fast !== true) source.lostLogs().forEach(source.omissions.add)
  const { brokers, omissions } = sumByBroker(stored, source.topics === undefined)
  const notes = [
    ...(source.cluster?.layout.metadataNotes ?? []),
    ...stored.guesses,
    ...omissions.filter(({ cause }) => cause === undefined).map(({ text }) => text),
    ...unreportedNotes(stored),
    leaderNote(stored),
  ]
  for (const text of notes) options.onNote?.(source.toDisplayText(text))
  const causes = omissions.flatMap(({ cause }) => cause ?? [])
  for (const error of [stored.layout.metadata.error ?? [], causes].flat())
    source.omissions.add(omissionOf(error))
  return brokers
}

function unreportedNotes({ unreported, layout }: StoredReplicas): readonly string[] {
  if (unreported.length === 0) return []
  const bytes = unreported.reduce((sum, each) => sum + replicaBytesOf(each, layout), 0)
  const names = namesText(unreported.map(({ displayPath }) => displayPath))
  return [
    `stray and deleted partitions are not counted, as in Kafka; they take ${bytes.toLocaleString('en-US')} bytes in ${names}`,
  ]
}

function leaderNote({ assignments }: StoredReplicas): string {
  if (assignments === undefined)
    return 'no metadata log of the cluster can be read, so the leaders are unknown, and there may be other brokers and log directories'
  const count = assignments.filter(({ leader }) => leader < 0).length
  const text =
    'the leaders are the last that the metadata log has; a broker gives up its partitions in a controlled shutdown'
  if (count === 0) return text
  return `${text}, and ${count} of ${assignments.length} ${count === 1 ? 'has' : 'have'} no leader`
}
