import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { TransactionLeftOpen } from '../repair/result.ts'
import type { CoordinatorView } from '../summary/transaction-coordinator.ts'
import { markerCommand } from '../../sources/hints.ts'

/** How the coordinator has ended its last transaction, by Kafka's names of its states. */
const OUTCOMES: Readonly<Record<string, TransactionLeftOpen['outcome']>> = {
  CompleteCommit: 'commit',
  CompleteAbort: 'abort',
}

/**
 * Names a transaction that stops consumers, and the command that ends it. That commits only a transaction which was committed and
 * has kept its records. Undefined if its coordinator is still going to end it.
 * @param when the words before the command
 */
export function openTransactionText(
  { shown }: PartitionPath,
  { producerId, producerEpoch, firstOffset, outcome: own, losesRecords }: TransactionLeftOpen,
  coordinator: CoordinatorView | undefined,
  when: string,
): string | undefined {
  if (own === null && coordinator?.isHanging === false) return undefined
  const append = markerCommand(shown, producerId, producerEpoch)
  const stop = `read_committed consumers cannot pass offset ${firstOffset}`
  if (own === null && coordinator === undefined) {
    return `the transaction of producer ${producerId} is open and may have lost its marker, so ${stop}; if it still hangs in the running cluster, "kafkats transactions --bootstrap-server HOST:PORT --abort-hanging --execute" ends it, and hides its records`
  }
  const outcome = own ?? OUTCOMES[coordinator?.state ?? ''] ?? null
  const ended = outcome === 'commit' ? 'committed' : 'aborted'
  const fact =
    outcome === null
      ? 'its coordinator is not going to end it'
      : `${own === null ? "the producer's last transaction" : 'it'} was ${ended}`
  const loss = outcome === 'commit' && losesRecords ? ', but it has lost records' : ''
  const end = outcome === 'commit' && !losesRecords ? 'commit' : 'abort'
  return `the transaction of producer ${producerId} is left without a marker, so ${stop}; ${fact}${loss}; ${when}, ${end} it with "${append} --${end}"; no backup can be restored after that`
}
