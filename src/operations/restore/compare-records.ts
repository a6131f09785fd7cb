import { RecordBatch } from '../../records/record-batch.ts'
import type { LogRecord } from '../../records/record.ts'
import type { SelectedBatch } from '../../read/partition/listing-pass.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import type { SourceBatch } from '../copy/source-batch.ts'

export interface RecordComparison {
  /** The number of the cluster's records that equal those of the source. */
  readonly equal: number
  /** The cluster's offset of the first record that differs; undefined if none does. */
  readonly differsAt: bigint | undefined
  /** The base offset of the source's batch at that difference, if the batch is transactional. */
  readonly transactionAt?: bigint | undefined
}

/**
 * Compares each record of a partition in the cluster with the source's record that a restore puts
 * at its offset. Offsets without a record are skipped, because the topic may have been compacted.
 *
 * @param target the partition in the cluster
 * @param expected the source's records that belong at `startOffset` and after it, at least up to
 * `endOffset`
 */
export async function compareRecords(
  target: PartitionSource,
  expected: AsyncGenerator<SourceBatch, void>,
  { startOffset, endOffset }: { readonly startOffset: bigint; readonly endOffset: bigint },
): Promise<RecordComparison> {
  const pass = await target.open({ startAt: startOffset, endOffset, control: true })
  const source = new ExpectedRecords(expected, startOffset)
  let equal = 0
  try {
    for (let event = await pass.next(); event !== undefined; event = await pass.next()) {
      if ('error' in event) throw event.error
      if (event.kind !== 'batch') continue
      const { baseOffset, isTransactional } = event.batch
      // A restore writes no transactional batches, so this one is another producer's.
      if (isTransactional) return { equal, differsAt: baseOffset }
      await source.moveTo(baseOffset)
      if (source.hasBytesOf(event)) {
        equal += event.count ?? 0
        continue
      }
      for (const record of event.records()) {
        if (record.offset >= source.endOffset) await source.moveTo(record.offset)
        if (!isSameRecord(record, source.at(record.offset)))
          return { equal, differsAt: record.offset, transactionAt: source.transactionAt }
        equal++
      }
    }
    return { equal, differsAt: undefined }
  } finally {
    pass.close()
    await expected.return()
  }
}

/**
 * A cursor over the batches of the source, which numbers their records with the offsets that they
 * have in the cluster.
 */
class ExpectedRecords {
  endOffset: bigint
  #startOffset: bigint
  readonly #batches: AsyncGenerator<SourceBatch, void>
  #current: SourceBatch | undefined
  #records: readonly LogRecord[] | undefined

  constructor(batches: AsyncGenerator<SourceBatch, void>, startOffset: bigint) {
    this.#batches = batches
    this.#startOffset = this.endOffset = startOffset
  }

  get transactionAt(): bigint | undefined {
    const batch = this.#current?.batch
    return batch?.isTransactional === true ? batch.baseOffset : undefined
  }

  async moveTo(offset: bigint): Promise<void> {
    while (offset >= this.endOffset) {
      const next = await this.#batches.next()
      this.#current = next.done === true ? undefined : next.value
      this.#records = undefined
      if (this.#current === undefined) return
      this.#startOffset = this.endOffset
      this.endOffset += BigInt(this.#current.count)
    }
  }

  /**
   * Whether a batch of the cluster has the same encoded records as the current batch of the source,
   * so that neither has to be decoded.
   */
  hasBytesOf({ batch, count }: SelectedBatch): boolean {
    const whole = this.#current?.whole
    return (
      whole !== undefined &&
      batch instanceof RecordBatch &&
      batch.baseOffset === this.#startOffset &&
      count === whole.count &&
      batch.timestampType === 'CreateTime' &&
      batch.baseTimestamp === whole.baseTimestamp &&
      batch.compressedPayload().equals(whole.compressedPayload())
    )
  }

  at(offset: bigint): LogRecord | undefined {
    this.#records ??= [...(this.#current?.records() ?? [])]
    return this.#records[Number(offset - this.#startOffset)]
  }
}

function isSameRecord(a: LogRecord, b: LogRecord | undefined): boolean {
  return (
    a.timestamp === b?.timestamp &&
    isSameBytes(a.key, b.key) &&
    isSameBytes(a.value, b.value) &&
    a.headers.length === b.headers.length &&
    a.headers.every(
      ({ key, value }, at) =>
        b.headers[at]?.key.equals(key) === true && isSameBytes(value, b.headers[at].value),
    )
  )
}

function isSameBytes(a: Buffer | null, b: Buffer | null): boolean {
  return a === null || b === null ? a === b : a.equals(b)
}
