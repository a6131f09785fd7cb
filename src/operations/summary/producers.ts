import type { Log } from '../../storage/index.ts'

/**
 * A row of the `producers` command: the state of one producer in a log, as a producer snapshot
 * holds it. An absent value is -1.
 */
export interface ProducerRow {
  readonly producerId: bigint
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly lastSequence: number
  readonly lastOffset: bigint
  readonly lastTimestamp: bigint
  readonly currentTxnFirstOffset: bigint
}

/**
 * Returns the producers at the end of a log, sorted by id. It includes those that a broker would
 * have expired for their age.
 */
export function producersOf(log: Log): readonly ProducerRow[] {
  return Array.from(log.producerState.producers(), (entry) => ({
    producerId: entry.producerId,
    producerEpoch: entry.producerEpoch,
    coordinatorEpoch: entry.coordinatorEpoch,
    lastSequence: entry.lastSequence,
    lastOffset: entry.lastDataOffset,
    lastTimestamp: entry.lastTimestamp,
    currentTxnFirstOffset: entry.currentTxnFirstOffset ?? -1n,
  })).sort((a, b) => (a.producerId < b.producerId ? -1 : a.producerId > b.producerId ? 1 : 0))
}
