import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { memoized } from '../../base/collections/memoized.ts'
import { InvalidArgumentError, InvalidConfigError, InvalidInputError } from '../../base/errors.ts'
import type { ConfiguredPartitioner } from '../../client/client-settings.ts'
import { type InputPlace, placeText } from '../../records/input-place.ts'
import { parsePartitionFolder } from '../../storage/index.ts'
import { type Headers, type InputTable, KEY } from '../../records/input-table.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { nameLike } from '../../base/text/name-like.ts'
import { type HashName, isHashName, KEY_HASHES } from './key-hashes.ts'

/**
 * Which partition a record goes to, as the producers of others decide.
 *
 *   murmur2         by key as Kafka's Java producer; without a key uniform-sticky
 *   uniform-sticky  whatever the key is: one partition until its batch is full, then another (KIP-794)
 *   round-robin     whatever the key is: one after the other
 *   crc32           by key as librdkafka; without a key, or with an empty one, uniform-sticky
 *   fnv1a           by key as sarama; without a key uniform-sticky
 *   exported        whatever the key is: the number of the partition that the record comes from
 *
 * Kafka: clients/producer/internals/BuiltInPartitioner.java; librdkafka: rdkafka_msg.c
 */
export const PARTITIONERS = [
  'murmur2',
  'uniform-sticky',
  'round-robin',
  'crc32',
  'fnv1a',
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
}

export interface PartitionerOptions {
  readonly topic: string
  readonly partitions: number
  /** One partition gets this much before another one does. */
  readonly batchBytes: number
  readonly random?: (() => number) | undefined
}

/** Creates the partitioner of a topic. */
export type PartitionerFactory = (options: PartitionerOptions) => Partitioner

/** A partitioner that the user has named. */
export interface NamedPartitioner {
  readonly name: string
  readonly create: PartitionerFactory
  /** The hash by which it places keys, if it is one of ours. */
  readonly hash?: HashName | undefined
  /** It hashes a null key like an empty one, so all records without a key share a partition. */
  readonly hashesNull?: boolean
}

/** The names that librdkafka and Java's producer have for our partitioners. */
const CONFIGURED = new Map<string, readonly [name: PartitionerName, hashesNull?: true]>([
  ['partitioner=random', ['uniform-sticky']],
  ['partitioner=consistent', ['crc32', true]],
  ['partitioner=consistent_random', ['crc32']],
  ['partitioner=murmur2', ['murmur2', true]],
  ['partitioner=murmur2_random', ['murmur2']],
  ['partitioner=fnv1a', ['fnv1a', true]],
  ['partitioner=fnv1a_random', ['fnv1a']],
  ['partitioner.ignore.keys=true', ['uniform-sticky']],
  ['partitioner.class=org.apache.kafka.clients.producer.internals.DefaultPartitioner', ['murmur2']],
  [
    'partitioner.class=org.apache.kafka.clients.producer.UniformStickyPartitioner',
    ['uniform-sticky'],
  ],
  ['partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner', ['round-robin']],
])

/** That of Kafka's own producer. */
export const defaultPartitioner: PartitionerFactory = (options) => builtIn('murmur2', options)

/**
 * The partitioner of a name, or of a module: a path with a slash or a dot, whose default export takes {@link RecordToPartition} and
 * returns a partition.
 *
 * Throws InvalidArgumentError for another name, and for a module that cannot be loaded or exports no function.
 */
export async function partitionerOf(name: string): Promise<NamedPartitioner> {
  const known = nameLike(name, PARTITIONERS)
  if (known !== undefined) return namedBuiltIn(known)
  if (!/[./\\]/.test(name)) {
    throw new InvalidArgumentError(`"${name}" is not a partitioner`, {
      hint: `choose one of ${PARTITIONERS.join(', ')}, or give the path of a module`,
    })
  }
  const choose = await loadFunction(name)
  const create: PartitionerFactory = ({ topic, partitions }) => ({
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
  return { name, create }
}

/** The partitioner that a client's file asks for. Throws InvalidConfigError if we lack it. */
export function configuredPartitioner({ setting, file }: ConfiguredPartitioner): NamedPartitioner {
  const found = CONFIGURED.get(setting)
  if (found !== undefined) return namedBuiltIn(...found)
  throw new InvalidConfigError(`kafkats does not have the partitioner of ${setting}`, {
    file,
    hint: `--partitioner takes ${PARTITIONERS.join(', ')}, or the path of a module that chooses as it does`,
  })
}

export function namedBuiltIn(name: PartitionerName, hashesNull = false): NamedPartitioner {
  if (!isHashName(name)) return { name, create: (options) => builtIn(name, options) }
  const create: PartitionerFactory = (options) => hashing(name, options, hashesNull)
  return { name, hash: name, hashesNull, create }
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
  switch (name) {
    case 'murmur2':
    case 'crc32':
    case 'fnv1a':
      return hashing(name, options, false)
    case 'uniform-sticky':
      return new StickyPartitioner(options)
    case 'round-robin': {
      let next = 0
      return { partitionFor: () => next++ % partitions }
    }
    case 'exported':
      return exportedPartitioner(options)
  }
}

function hashing(name: HashName, options: PartitionerOptions, hashesNull: boolean): Partitioner {
  const { partitions } = options
  if (partitions === 1) return { partitionFor: () => 0 }
  const hash = KEY_HASHES[name]
  const sticky = new StickyPartitioner(options)
  const leastKeyBytes = hashesNull ? -1 : name === 'crc32' ? 1 : 0
  return {
    partitionFor: (table, row, hasRoom) => {
      const length = table.lengthOf(row, KEY)
      if (length < leastKeyBytes) return sticky.partitionFor(table, row, hasRoom)
      const start = table.startOf(row, KEY)
      return hash(table.sourceOf(row, KEY).bytes, start, start + Math.max(length, 0)) % partitions
    },
  }
}

function exportedPartitioner(options: PartitionerOptions): Partitioner {
  const numberOf = memoized((name: string) => parsePartitionFolder(name)?.partition ?? Infinity)
  return {
    partitionFor: (table, row) => {
      const from = table.partitionOf(row)
      const partition = numberOf(from ?? '')
      if (partition < options.partitions) return partition
      throw missingPartition(table.placeOf(row), partition < Infinity ? from : undefined, options)
    },
  }
}

/** The refusal of a record that cannot return to its partition. @param from undefined if it names none */
export function missingPartition(
  place: InputPlace,
  from: string | undefined,
  { topic, partitions }: Pick<PartitionerOptions, 'topic' | 'partitions'>,
): InvalidInputError {
  const fact =
    from === undefined
      ? 'names no partition of a topic'
      : `comes from ${from}, but ${topic} has only ${partitions === 1 ? '1 partition' : `${partitions} partitions`}`
  return misplacedRecord(place, fact, '--partitioner murmur2 places it by its key')
}

export function misplacedRecord(place: InputPlace, fact: string, hint: string): InvalidInputError {
  const where = placeText(place)
  const message = where === '' ? `a record ${fact}` : `${where}: the record ${fact}`
  return new InvalidInputError(message, { file: place.file, hint })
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
