/**
 * Words the finding for a transaction that a repair leaves without its marker, which blocks
 * `read_committed` consumers.
 */
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import type { TransactionLeftOpen } from '../repair/result.ts'
import type { CoordinatorView } from '../transactions/coordinator-view.ts'
import { markerCommand } from '../../sources/hints.ts'

/** The outcome of the producer's last transaction, by Kafka's name of the coordinator's state. */
const OUTCOMES: Readonly<Record<string, TransactionLeftOpen['outcome']>> = {
  CompleteCommit: 'commit',
  CompleteAbort: 'abort',
}

/**
 * Returns a message on the transaction, with the command that ends it. The command commits only a
 * transaction that was committed and has kept all its records. Returns undefined if the coordinator
 * is still going to end the transaction.
 * @param when the words before the command, such as `after the repair`
 */
export function openTransactionText(
  { displayPath }: PartitionPath,
  { producerId, producerEpoch, firstOffset, outcome: own, losesRecords }: TransactionLeftOpen,
  coordinator: CoordinatorView | undefined,
  when: string,
): string | undefined {
  // `own` is the outcome that the repair knows for the transaction, or null if it knows none.
  if (own === null && coordinator?.isHanging === false) return undefined
  const append = markerCommand(displayPath, producerId, producerEpoch)
  const stop = `read_committed consumers cannot pass offset ${firstOffset}`
  // Nothing here shows how the transaction ended, so only the running cluster can tell whether it
  // hangs.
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
