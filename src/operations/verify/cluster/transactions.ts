/** Finds and reports the transactions of a running cluster that no coordinator is going to end. */
import { KafkatsError } from '../../../base/errors.ts'
import type { Cluster } from '../../../kafka/client/cluster.ts'
import { nameOfPartition } from '../../../kafka/client/partition-id.ts'
import { namesText } from '../../../kafka/internal-topics/placement/notes.ts'
import type { TopicChoice } from '../../../sources/locate/source.ts'
import { examine } from '../../cluster/transactions/examine.ts'
import { describeProducers, type PartitionProducer } from '../../cluster/transactions/producers.ts'
import { chosenPlaces } from '../../cluster/transactions/transactions.ts'
import { askAgain, missingLeaders } from './ask-again.ts'
import { addUnlessLeaderless, type ClusterCheck, kafkatsCommand } from './check.ts'

export interface HangingTransactions {
  readonly hanging: readonly PartitionProducer[]
  readonly errors: readonly KafkatsError[]
}

export async function findHanging(
  cluster: Cluster,
  choice: TopicChoice,
): Promise<HangingTransactions> {
  const ask = async (): Promise<HangingTransactions> => {
    const { places, hidden } = await chosenPlaces(cluster, choice)
    const described = await describeProducers(cluster, places, (each) => each.firstOffset >= 0n)
    const answers = places.map((place) => described.get(nameOfPartition(place)) ?? [])
    const open = answers.flatMap((each) => (each instanceof KafkatsError ? [] : each))
    const examined = await examine(cluster, open)
    return {
      hanging: examined.flatMap((each) => (each.status === 'hanging' ? each.transaction : [])),
      errors: [
        ...hidden,
        ...answers.filter((each) => each instanceof KafkatsError),
        ...examined.flatMap(({ error }) => error ?? []),
      ],
    }
  }
  return (await askAgain(cluster, ask, ({ errors }) => missingLeaders(errors))).answer
}

/** Reports one finding for each producer, whose transaction may hang in many partitions. */
export function reportHanging(check: ClusterCheck, { hanging, errors }: HangingTransactions): void {
  addUnlessLeaderless(check, 'the transactions', errors)
  const { topic } = check.options
  const flags = [...(topic === undefined ? [] : ['--topic', topic]), '--abort-hanging', '--execute']
  for (const [producerId, own] of Map.groupBy(hanging, (each) => each.producerId)) {
    const places = own.map((each) => `${nameOfPartition(each)} at offset ${each.firstOffset}`)
    check.reporter.report(
      'C5-hanging-transaction',
      { file: `producer ${producerId}`, partitions: own.map(nameOfPartition) },
      `a transaction hangs in ${namesText(places)}, where read_committed consumers and compaction stop`,
      `${kafkatsCommand(check, 'transactions', ...flags)} aborts it`,
    )
  }
}
