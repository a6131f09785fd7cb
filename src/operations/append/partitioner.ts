/**
 * The partitioners of appends: the built-in ones, which match those of common Kafka clients, and
 * those that a user's module provides. operations/append/partition-chooser.ts decides which of them
 * a command uses.
 */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { memoized } from '../../base/collections/memoized.ts'
import { InvalidArgumentError, InvalidConfigError, InvalidInputError } from '../../base/errors.ts'
import type { ConfiguredPartitioner } from '../../kafka/client/client-settings.ts'
import { type InputPlace, inputPlaceText } from '../../records/input-place.ts'
import { parsePartitionDir } from '../../storage/index.ts'
import { type Headers, type InputTable, KEY } from '../../records/input-table.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import { nameLike } from '../../base/text/name-like.ts'
import { type HashName, isHashName, KEY_HASHES } from './key-hashes.ts'

/**
 * The names of the built-in partitioners.
 *
 *    murmur2         by key, as Kafka's Java producer; uniform-sticky without a key
 *    uniform-sticky  ignores keys: one partition until its batch is full, then another (KIP-794)
 *    round-robin     ignores keys: each record to the next partition
 *    crc32           by key, as librdkafka; uniform-sticky without a key, or with an empty one
 *    fnv1a           by key, as sarama; uniform-sticky without a key
 *    exported        ignores keys: the number of the partition that the record was exported from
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

/** The argument of the function that a user's partitioner module exports. */
export interface RecordToPartition {
  readonly topic: string
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: Headers
  /** The number of partitions that the topic has. */
  readonly partitions: number
}

/** Returns whether a row fits into the open batch of a partition. */
export type HasRoom = (partition: number, row: number) => boolean

export interface Partitioner {
  /**
   * Returns the partition number for a row. Call it once for each row, in order, because a
   * partitioner may keep state.
   */
  partitionFor(table: InputTable, row: number, hasRoom: HasRoom): number
}

export interface PartitionerOptions {
  readonly topic: string
  readonly partitions: number
  /** The number of bytes that the sticky partitioner gives to one partition before it moves on. */
  readonly batchBytes: number
  readonly random?: (() => number) | undefined
}

/** Creates the partitioner for one topic. */
export type PartitionerFactory = (options: PartitionerOptions) => Partitioner

/** A partitioner that `--partitioner` or the client's properties file has named. */
export interface NamedPartitioner {
  readonly name: string
  readonly create: PartitionerFactory
  /** The hash with which it places keys, if it is a built-in partitioner that hashes. */
  readonly hash?: HashName | undefined
  /**
   * Whether it hashes a null key like an empty one, so that all records without a key share one
   * partition.
   */
  readonly hashesNull?: boolean
}

/**
 * Our partitioner for each setting with which a properties file of librdkafka or of Java's producer
 * chooses one.
 */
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

/** The default partitioner of Kafka's Java producer. */
export const defaultPartitioner: PartitionerFactory = (options) => builtIn('murmur2', options)

/**
 * Returns the partitioner for a value of `--partitioner`. That is a built-in name, or the path of a
 * module if it has a slash or a dot. The module's default export takes a {@link RecordToPartition},
 * and returns a partition number.
 *
 * Throws InvalidArgumentError for any other name, and for a module that cannot be loaded or exports
 * no function.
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

/**
 * Returns the partitioner that a client's properties file asks for. Throws InvalidConfigError if
 * kafkats has no equivalent.
 */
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
  // Shorter keys go to the sticky partitioner. A null key has the length -1.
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
  const numberOf = memoized((name: string) => parsePartitionDir(name)?.partition ?? Infinity)
  return {
    partitionFor: (table, row) => {
      const from = table.partitionOf(row)
      const partition = numberOf(from ?? '')
      if (partition < options.partitions) return partition
      throw missingPartition(table.placeOf(row), partition < Infinity ? from : undefined, options)
    },
  }
}

/**
 * Returns the error for a record that the `exported` partitioner cannot place, because the
 * destination lacks its partition.
 * @param from the partition that the record was exported from, or undefined if it names none
 */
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
  const where = inputPlaceText(place)
  const message = where === '' ? `a record ${fact}` : `${where}: the record ${fact}`
  return new InvalidInputError(message, { file: place.file, hint })
}

/** The approximate size of an encoded record apart from its key, value and headers, in bytes. */
const RECORD_OVERHEAD = 5

/**
 * Stays with one partition until that has received `batchBytes` and its open batch is full, and
 * then picks another at random. It moves on in any case after twice that many bytes.
 */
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
