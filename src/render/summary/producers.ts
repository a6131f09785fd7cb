import type { ProducerRow } from '../../operations/summary/producers.ts'
import { formatTime, renderTable } from '../table.ts'

/** A row for each producer; "open since" is the first offset of its open transaction. */
export function producersText(
  producers: readonly ProducerRow[],
  color = false,
  width = 80,
): string {
  if (producers.length === 0) return 'No producers.\n'
  const known = (value: number | bigint): string => (value < 0 ? '' : value.toString())
  const table = renderTable({
    head: [
      'producer',
      'epoch',
      'coord.\nepoch',
      'last\nsequence',
      'last\noffset',
      'open\nsince',
      'last time',
    ],
    align: ['right', 'right', 'right', 'right', 'right', 'right', 'left'],
    rows: producers.map((producer) => [
      producer.producerId.toString(),
      known(producer.producerEpoch),
      known(producer.coordinatorEpoch),
      known(producer.lastSequence),
      known(producer.lastOffset),
      known(producer.currentTxnFirstOffset),
      formatTime(producer.lastTimestamp),
    ]),
    color,
    width,
  })
  return `${table}\n`
}
