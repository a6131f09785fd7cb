import { parsePartitionDir } from '../../storage/index.ts'

/** Counts the records that a partitioner sends to another partition than the one they came from. */
export class MovedRecords {
  #from: string | undefined
  #fromPartition: number | undefined
  #count = 0

  /**
   * Counts one record.
   * @param from the name of the partition that the record came from, such as `orders-0`; undefined
   * if it is unknown
   * @param to the partition that a partitioner chose; undefined if the user chose it
   */
  add(from: string | undefined, to: number | undefined): void {
    if (from !== this.#from) {
      this.#from = from
      this.#fromPartition = parsePartitionDir(from ?? '')?.partition
    }
    if (to !== undefined && to !== (this.#fromPartition ?? to)) this.#count++
  }

  /** The warning for the user; undefined if no record has changed its partition. */
  get note(): string | undefined {
    if (this.#count === 0) return undefined
    return `${this.#count} ${this.#count === 1 ? 'record' : 'records'} changed partition; "kafkats restore DIR --bootstrap-server HOST:PORT" keeps the partitions of a log directory`
  }
}
