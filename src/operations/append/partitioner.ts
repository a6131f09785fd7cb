import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { crc32 } from '../../base/bytes/checksum.ts'
import type { Views } from '../../base/bytes/views.ts'
import { memoized } from '../../base/collections/memoized.ts'
import { InvalidArgumentError, InvalidInputError } from '../../base/errors.ts'
import { partitionForKey } from '../../records/murmur2.ts'
import { type InputPlace, placeText } from '../../records/input-place.ts'
import { parsePartitionFolder } from '../../storage/index.ts'
import { type Headers, type InputTable, KEY } from '../../records/input-table.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { nameLike } from '../../base/text/name-like.ts'

/**
 * Which partition a record goes to, as the producers of others decide.
 *
 *   murmur2         by key as Kafka's Java producer; without a key uniform-sticky
 *   uniform-sticky  whatever the key is: one partition until its batch is full, then another (KIP-794)
 *   round-robin     whatever the key is: one after the other
 *   crc32           by key as librdkafka; without a key, or with an empty one, uniform-sticky
 *   exported        whatever the key is: the number of the partition that the record comes from
 *
 * Kafka: clients/producer/internals/BuiltInPartitioner.java; librdkafka: rdkafka_msg.c
 */
export const PARTITIONERS = [
  'murmur2',
  'uniform-sticky',
  'round-robin',
  'crc32',
  'exported',
] as const

export type PartitionerName = (typeof PARTITIONERS)[number]

/** What the function of a partitioner module gets. */
export interface RecordToPartition {
  readonly topic: string
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: Headers
  /** How many partitions the topic has. */
  readonly partitions: number
}

/** Whether a record fits into an open batch of a partition. */
export type HasRoom = (partition: number, row: number) => boolean

export interface Partitioner {
  /** The partition of the next record, from 0. */
  partitionFor(table: InputTable, row: number, hasRoom: HasRoom): number
  /** It may throw for a record, and keeps no state that a trial with all records would disturb. */
  readonly mayRefuse?: boolean
}

export interface PartitionerOptions {
  readonly topic: string
  readonly partitions: number
  /** One partition gets this much before another one does. */
  readonly batchBytes: number
  /** Whether the topic is known to have no records yet. */
  readonly isEmpty?: (() => boolean) | undefined
  readonly random?: (() => number) | undefined
}

/** Creates the partitioner of a topic. */
export type PartitionerFactory = (options: PartitionerOptions) => Partitioner

/** That of Kafka's own producer. */
export const defaultPartitioner: PartitionerFactory = (options) => builtIn('murmur2', options)

/**
 * The partitioner of a name, or of a module: a path with a slash or a dot, whose default export takes {@link RecordToPartition} and
 * returns a partition.
 *
 * Throws InvalidArgumentError for another name, and for a module that cannot be loaded or exports no function.
 */
export async function partitionerOf(name: string): Promise<PartitionerFactory> {
  const known = nameLike(name, PARTITIONERS)
  if (known !== undefined) return (options) => builtIn(known, options)
  if (!/[./\\]/.test(name)) {
    throw new InvalidArgumentError(`"${name}" is not a partitioner`, {
      hint: `choose one of ${PARTITIONERS.join(', ')}, or give the path of a module`,
    })
  }
  const choose = await loadFunction(name)
  return ({ topic, partitions }) => ({
    partitionFor: (table, row) => {
      const { key, value, headers } = table.recordAt(row)
      const partition = choose({ topic, key, value, partitions, headers })
      if (Number.isInteger(partition) && Number(partition) >= 0 && Number(partition) < partitions) {
        return Number(partition)
      }
      throw new InvalidArgumentError(
        `${name} returned ${String(partition)}; ${topic} has the partitions 0 to ${partitions - 1}`,
        { file: name },
      )
    },
  })
}

async function loadFunction(path: string): Promise<(record: RecordToPartition) => unknown> {
  let module: { readonly default?: unknown }
  try {
    module = (await import(pathToFileURL(resolve(path)).href)) as typeof module
  } catch (error) {
    throw new InvalidArgumentError(`${path} cannot be loaded: ${messageOf(error)}`, {
      file: path,
      cause: error,
    })
  }
  if (typeof module.default === 'function') {
    return module.default as (record: RecordToPartition) => unknown
  }
  throw new InvalidArgumentError(`${path} has no function as its default export`, {
    file: path,
    hint: 'write export default ({ topic, key, value, headers, partitions }) => 0',
  })
}

export function builtIn(name: PartitionerName, options: PartitionerOptions): Partitioner {
  const { partitions } = options
  if (partitions === 1 && name !== 'exported') return { partitionFor: () => 0 }
  const sticky = new StickyPartitioner(options)
  const keyed = (
    leastKeyBytes: number,
    choose: (source: Views, start: number, end: number) => number,
  ): Partitioner => ({
    partitionFor: (table, row, hasRoom) => {
      const length = table.lengthOf(row, KEY)
      if (length < leastKeyBytes) return sticky.partitionFor(table, row, hasRoom)
      const start = table.startOf(row, KEY)
      return choose(table.sourceOf(row, KEY), start, start + length)
    },
  })
  switch (name) {
    case 'murmur2':
      return keyed(0, ({ bytes }, start, end) => partitionForKey(bytes, partitions, start, end))
    case 'crc32':
      return keyed(1, (source, start, end) =>
        crc32PartitionForKey(source.of(start, end), partitions),
      )
    case 'uniform-sticky':
      return sticky
    case 'round-robin': {
      let next = 0
      return { partitionFor: () => next++ % partitions }
    }
    case 'exported':
      return exportedPartitioner(options)
  }
}

function exportedPartitioner({ topic, partitions }: PartitionerOptions): Partitioner {
  const numberOf = memoized((name: string) => parsePartitionFolder(name)?.partition ?? Infinity)
  return {
    mayRefuse: true,
    partitionFor: (table, row) => {
      const from = table.partitionOf(row)
      const partition = numberOf(from ?? '')
      if (partition < partitions) return partition
      const fact = Number.isFinite(partition)
        ? `comes from ${from}, but ${topic} has only ${partitions === 1 ? '1 partition' : `${partitions} partitions`}`
        : 'names no partition of a topic'
      throw misplacedRecord(table.placeOf(row), fact, '--partitioner murmur2 places it by its key')
    },
  }
}

/** The refusal of a record whose key leads to another partition than the one that it comes from. */
export function keyDisagrees(table: InputTable, row: number, to: string): InvalidInputError {
  return misplacedRecord(
    table.placeOf(row),
    `comes from ${table.partitionOf(row)}, but its key leads to ${to}`,
    "give --partitioner exported if the topic has its keys where the source had them, or --partitioner murmur2 if an import, a copy or Kafka's Java producer has placed them by key",
  )
}

function misplacedRecord(place: InputPlace, fact: string, hint: string): InvalidInputError {
  const where = placeText(place)
  const message = where === '' ? `a record ${fact}` : `${where}: the record ${fact}`
  return new InvalidInputError(message, { file: place.file, hint })
}

/** The partition that librdkafka's "consistent" partitioners give a key. */
export function crc32PartitionForKey(key: Uint8Array, partitions: number): number {
  return crc32(key) % partitions
}

/** Bytes of a record before its key, about. */
const RECORD_OVERHEAD = 5

/** Keeps one partition until it got a batch's worth of bytes and no open batch would be split, then draws another. */
class StickyPartitioner implements Partitioner {
  readonly #options: PartitionerOptions
  #current: number
  #bytes = 0

  constructor(options: PartitionerOptions) {
    this.#options = options
    this.#current = this.#draw()
  }

  #draw(): number {
    const { partitions, random = Math.random } = this.#options
    return Math.floor(random() * partitions)
  }

  partitionFor(table: InputTable, row: number, hasRoom: HasRoom): number {
    const { batchBytes } = this.#options
    const isEnough = this.#bytes >= batchBytes && !hasRoom(this.#current, row)
    if (isEnough || this.#bytes >= 2 * batchBytes) {
      this.#current = this.#draw()
      this.#bytes = 0
    }
    this.#bytes += RECORD_OVERHEAD + table.fieldsSize(row)
    return this.#current
  }
}
