/**
 * The flags of `append`, of which `import` and `copy` share a part, and the functions that check
 * them and turn them into a destination and into options for operations/append.
 */
import { Flags } from '@oclif/core'
import { join } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { MAX_NEW_PARTITIONS } from '../../base/partition-limit.ts'
import type { Destination } from '../../operations/append/destination.ts'
import type { PartitionAppendOptions } from '../../operations/append/partition-dir.ts'
import { parseHeader } from '../../formats/input/lines.ts'
import {
  destinationOf,
  classifyFreelyNamed,
  isPartitionName,
  refuseTopicInLog,
} from '../../sources/locate/destinations/append-destination.ts'
import { isFileOnDisk } from '../../sources/mount/store-paths.ts'
import { PARTITIONERS } from '../../operations/append/partitioner.ts'
import { parseCharset } from '../../base/text/charset.ts'
import { clusterTargetOf, needOneTarget } from './cluster.ts'
import {
  configFlag,
  encodingFlags,
  followLinksFlag,
  nowFlag,
  nowOf,
  sizeFlag,
  throughputFlag,
  timeFlag,
} from './common.ts'
import { parseConfig, parseOffset } from './parse.ts'

/** Kafka's names for the codecs. */
export const COMPRESSION_CHOICES = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

/** The flags that say how records become batches. A command spreads them into its `flags`. */
export const batchFlags = {
  compression: Flags.option({
    summary: 'Compress batches with this codec.',
    helpGroup: 'BATCHES',
    options: COMPRESSION_CHOICES,
    default: 'none' as const,
  })(),
  'batch-size': sizeFlag({
    summary:
      'Fill batches up to SIZE before compression [default: 16KiB, and more while input waits].',
    helpGroup: 'BATCHES',
  }),
}

/**
 * The flags of all commands that write records: the partitioning, the topic's configs and the
 * safety checks. A command spreads them into its `flags`.
 */
export const writeFlags = {
  partitioner: Flags.string({
    summary: `Choose partitions like this: ${PARTITIONERS.join(', ')}, or a module's path [default: as the topic has its keys].`,
    helpValue: 'NAME',
    helpGroup: 'TOPIC',
    dependsOn: ['topic'],
    exclusive: ['partition'],
  }),
  partitions: Flags.integer({
    summary: 'Give the topic N partitions, at most 10,000; in a cluster only a missing one.',
    helpValue: 'N',
    helpGroup: 'TOPIC',
    dependsOn: ['topic'],
    exclusive: ['partition'],
    min: 1,
    max: MAX_NEW_PARTITIONS,
  }),
  fsync: Flags.option({
    summary: 'Choose when data is flushed to the disk; with never, closing the log still syncs it.',
    helpGroup: 'SAFETY',
    options: ['never', 'batch', 'end'] as const,
    default: 'end' as const,
  })(),
  config: configFlag(),
  now: nowFlag,
  'accept-loss': Flags.boolean({
    summary:
      'Write records that retention would soon delete; in a directory, also give up lost offsets and records behind damage.',
    helpGroup: 'SAFETY',
  }),
  'follow-links': followLinksFlag,
  'broker-is-stopped': Flags.boolean({
    summary: 'Work in a log directory even if its broker was not shut down cleanly.',
    helpGroup: 'SAFETY',
  }),
}

export const charsetFlag = Flags.string({
  summary: 'Read text in this charset [default: UTF-8, or UTF-16 after a byte order mark].',
  helpGroup: 'FORMAT',
  helpValue: 'NAME',
  parse: parseCharset,
})

/**
 * The flags that only `append` has in full: the format of its input, the fields of its records, and
 * the producer that it acts as.
 */
export const appendFlags = {
  key: Flags.string({
    summary: 'Give this key to records without one.',
    helpGroup: 'FORMAT',
    helpValue: 'TEXT',
  }),
  value: Flags.string({
    summary: 'Append this value and read no input; repeatable.',
    helpGroup: 'FORMAT',
    helpValue: 'TEXT',
    multiple: true,
    multipleNonGreedy: true,
    exclusive: ['input', 'key-separator', 'charset'],
  }),
  'empty-as-null': Flags.boolean({
    char: 'Z',
    summary: 'Write empty keys and values as null (tombstones).',
    helpGroup: 'FORMAT',
  }),
  input: Flags.option({
    summary:
      'Read the input in this format [default: lines, without a byte order mark and the CR of CR LF].',
    helpGroup: 'FORMAT',
    options: ['lines', 'text', 'ndjson', 'batches', 'whole'] as const,
  })(),
  charset: charsetFlag,
  ...encodingFlags,
  'key-separator': Flags.string({
    char: 'K',
    summary:
      'Split each line into key and value at TEXT, such as : or \\t; a line without it has a null key.',
    helpGroup: 'FORMAT',
    helpValue: 'TEXT',
  }),
  delimiter: Flags.string({
    char: 'D',
    summary:
      'End each record at TEXT, such as \\0 or \\n\\n, in place of a line feed, and leave out empty ones.',
    helpGroup: 'FORMAT',
    helpValue: 'TEXT',
    exclusive: ['value'],
  }),
  'null-marker': Flags.string({
    summary: 'Write a key or value that is exactly TEXT as null.',
    helpGroup: 'FORMAT',
    helpValue: 'TEXT',
  }),
  header: Flags.string({
    summary: 'Add a header to every record, KEY alone for a null value; repeatable.',
    helpGroup: 'FORMAT',
    helpValue: 'KEY=VALUE',
    multiple: true,
    multipleNonGreedy: true,
  }),
  timestamp: timeFlag({
    summary: 'Give records without a timestamp this one [default: now].',
    exclusive: ['new-timestamps'],
    helpGroup: 'FORMAT',
  }),
  'new-timestamps': Flags.boolean<boolean>({
    summary: 'Give the records the time at which they are written.',
    helpGroup: 'FORMAT',
  }),
  'linger-ms': Flags.integer({
    summary:
      'Wait MS for more input before appending a batch; with 0, append when the input pauses.',
    helpGroup: 'BATCHES',
    helpValue: 'MS',
    min: 0,
    default: 0,
  }),
  throughput: throughputFlag({
    summary: 'Append at most N records per second; -1 is no limit.',
    helpGroup: 'BATCHES',
  }),
  as: Flags.option({
    summary: 'Append the batches of --input batches as a leader or as a follower would.',
    helpGroup: 'BATCHES',
    options: ['leader', 'coordinator', 'follower'] as const,
  })(),
  'leader-epoch': Flags.integer({
    summary: "Stamp batches with this leader epoch [default: the log's latest].",
    helpGroup: 'BATCHES',
    helpValue: 'N',
    min: 0,
  }),
  'allow-lower-epoch': Flags.boolean({
    summary: "Accept a leader epoch below the log's latest, which erases the later epochs.",
    helpGroup: 'BATCHES',
  }),
  'max-decompressed-bytes': sizeFlag({
    summary: 'Refuse batches that decompress to more than this size [default: 128MiB].',
    helpGroup: 'BATCHES',
  }),
  'producer-id': Flags.custom<bigint>({
    summary: 'Write as this idempotent producer.',
    helpGroup: 'PRODUCER',
    helpValue: 'N',
    noCacheDefault: true,
    parse: (text) => Promise.resolve(parseOffset(text)),
  })(),
  'producer-epoch': Flags.integer({
    summary: 'Use this producer epoch [default: 0].',
    helpGroup: 'PRODUCER',
    helpValue: 'N',
    dependsOn: ['producer-id'],
    min: 0,
    max: 0x7fff,
  }),
  'base-sequence': Flags.integer({
    summary: "Start at this sequence [default: after the producer's last].",
    helpGroup: 'PRODUCER',
    helpValue: 'N',
    dependsOn: ['producer-id'],
    min: 0,
    max: 0x7fffffff,
  }),
  transactional: Flags.boolean({
    summary: "Write the records in the producer's transaction.",
    helpGroup: 'PRODUCER',
    dependsOn: ['producer-id'],
  }),
  commit: Flags.boolean({
    summary: 'Commit the transaction at the end.',
    helpGroup: 'PRODUCER',
    dependsOn: ['transactional'],
    exclusive: ['abort'],
  }),
  abort: Flags.boolean({
    summary: 'Abort the transaction at the end.',
    helpGroup: 'PRODUCER',
    dependsOn: ['transactional'],
  }),
  'topic-id': Flags.string({
    summary: 'Write this topic id to partition.metadata (22 characters of base64url).',
    helpGroup: 'SETTINGS',
    helpValue: 'ID',
  }),
}

interface WriteFlags {
  readonly compression: (typeof COMPRESSION_CHOICES)[number]
  readonly 'batch-size'?: number | undefined
  readonly fsync: 'never' | 'batch' | 'end'
  readonly config?: readonly string[] | undefined
  readonly now?: bigint | undefined
  readonly 'broker-is-stopped': boolean
  readonly 'accept-loss': boolean
  readonly 'follow-links': boolean
}

export interface AppendFlags extends WriteFlags {
  readonly charset?: string | undefined
  readonly input?: 'lines' | 'text' | 'ndjson' | 'batches' | 'whole' | undefined
  readonly key?: string | undefined
  readonly value?: readonly string[] | undefined
  readonly 'empty-as-null'?: boolean | undefined
  readonly 'key-separator'?: string | undefined
  readonly delimiter?: string | undefined
  readonly 'null-marker'?: string | undefined
  readonly header?: readonly string[] | undefined
  readonly timestamp?: bigint | undefined
  readonly 'leader-epoch'?: number | undefined
  readonly 'allow-lower-epoch': boolean
  readonly 'max-decompressed-bytes'?: number | undefined
  readonly 'producer-id'?: bigint | undefined
  readonly 'producer-epoch'?: number | undefined
  readonly 'base-sequence'?: number | undefined
  readonly transactional: boolean
  readonly commit: boolean
  readonly abort: boolean
  readonly as?: 'leader' | 'coordinator' | 'follower' | undefined
  readonly 'topic-id'?: string | undefined
}

/**
 * Returns the options for writing to a directory from the flags that `append`, `import` and `copy`
 * share.
 * @param command the command's name, which the backup of a damaged log records
 */
export function dirOptionsOf(
  command: string,
  flags: WriteFlags,
): Omit<PartitionAppendOptions, 'onNote'> {
  return {
    command,
    config: parseConfig(flags.config ?? []),
    now: () => nowOf(flags.now),
    brokerIsStopped: flags['broker-is-stopped'],
    // Only the flag can accept a loss. An append asks no question, because stdin is often its input
    // even when a user is at the terminal.
    acceptLoss: flags['accept-loss'],
    batchBytes: flags['batch-size'],
    compressionType: flags.compression,
    fsync: flags.fsync,
  }
}

/**
 * Returns the options with which `append` writes to a directory, including the leader epoch and the
 * producer.
 */
export function appendOptionsOf(flags: AppendFlags): Omit<PartitionAppendOptions, 'onNote'> {
  const { 'producer-id': id, commit, abort } = flags
  return {
    ...dirOptionsOf('append', flags),
    topicId: flags['topic-id'],
    maxDecompressedBytes: flags['max-decompressed-bytes'],
    leaderEpoch: flags['leader-epoch'],
    allowLowerEpoch: flags['allow-lower-epoch'],
    producer:
      id === undefined
        ? undefined
        : {
            id,
            epoch: flags['producer-epoch'] ?? 0,
            baseSequence: flags['base-sequence'],
            isTransactional: flags.transactional,
            end: commit ? 'COMMIT' : abort ? 'ABORT' : undefined,
          },
  }
}

/** Parses the values of `--header`. */
export function headersOf(flags: Pick<AppendFlags, 'header'>): ReturnType<typeof parseHeader>[] {
  return (flags.header ?? []).map(parseHeader)
}

/** The flags that control how records are made, which are refused with `--input batches`. */
const RECORD_FLAGS = [
  'key',
  'empty-as-null',
  'null-marker',
  'header',
  'timestamp',
  'new-timestamps',
  'batch-size',
  'producer-id',
  'key-subject',
  'key-schema',
  'value-subject',
  'value-schema',
] as const

/** Throws InvalidArgumentError for flags that do not go together. */
export function checkAppendFlags(
  flags: AppendFlags & Partial<Record<(typeof RECORD_FLAGS)[number], unknown>>,
): void {
  const { input = 'lines' } = flags
  const refuseWithoutInput = (name: keyof AppendFlags, needed: string): void => {
    throw new InvalidArgumentError(`--${name} goes with --input ${needed} only`)
  }
  for (const name of ['key-separator', 'delimiter'] as const) {
    if (flags[name] === '') throw new InvalidArgumentError(`--${name} is empty`)
    if (flags[name] !== undefined && input !== 'lines' && input !== 'text')
      refuseWithoutInput(name, 'lines')
  }
  if (flags.charset !== undefined && ['batches', 'whole'].includes(input))
    refuseWithoutInput('charset', 'text')
  if (flags.input !== 'batches') {
    if (flags.as !== undefined) refuseWithoutInput('as', 'batches')
    return
  }
  const given = RECORD_FLAGS.find((name) => flags[name] !== undefined)
  const wrong = given ?? (flags.compression === 'none' ? undefined : 'compression')
  if (wrong !== undefined) {
    throw new InvalidArgumentError(`--${wrong} cannot change batches that are already encoded`)
  }
  if (flags.as === 'follower' && flags['leader-epoch'] !== undefined) {
    throw new InvalidArgumentError('--as follower keeps the leader epochs of the batches')
  }
}

/** The destination, and the paths of the input files. */
export type AppendTarget = Destination & { readonly paths: readonly string[] }

/**
 * Splits the positional arguments into the destination and the input files. With
 * `--bootstrap-server` all arguments are files. Otherwise the first is a partition directory, or
 * with `--topic` a log directory.
 *
 * @param options.acceptsLogDir whether a directory counts as a log directory even without
 * `--topic`, if it is not named like a partition and does not already hold a log
 * @throws InvalidArgumentError if the arguments name no valid destination, or two
 */
export function appendTargetOf(
  args: readonly string[],
  flags: Parameters<typeof clusterTargetOf>[0] & { readonly 'follow-links': boolean },
  options: { readonly acceptsLogDir: boolean },
): AppendTarget {
  const cluster = clusterTargetOf(flags)
  const [dir = '', ...paths] = args
  // With a cluster, a first argument that is named like a partition directory is a second
  // destination, and not a directory of input files.
  const isSecondTarget = paths.length > 0 && isPartitionName(dir) && !isFileOnDisk(dir)
  needOneTarget(cluster === undefined || isSecondTarget ? args.length : 0, cluster)
  if (cluster !== undefined) return { kind: 'cluster', cluster, paths: args }
  const { topic, partition, 'follow-links': followLinks } = flags
  if (topic !== undefined) refuseTopicInLog(dir, topic)
  // With --topic the directory is a log directory, and --partition narrows the destination to one
  // of its partitions. Without --topic, see `acceptsLogDir` above.
  const isLogDir =
    topic === undefined
      ? options.acceptsLogDir && !isPartitionName(dir) && classifyFreelyNamed(dir) !== 'log'
      : partition === undefined
  if (isLogDir) return { kind: 'log-dir', logDir: dir, topic, paths }
  const path = topic === undefined ? dir : join(dir, `${topic}-${partition}`)
  if (topic !== undefined && !isPartitionName(path))
    throw new InvalidArgumentError(`"${topic}-${partition}" is not the name of a partition`)
  return { kind: 'partition-dir', dir: destinationOf(path, { followLinks }), paths }
}

/** The flags that apply only to a directory, and are refused for a cluster. */
const DIR_FLAGS = [
  'leader-epoch',
  'allow-lower-epoch',
  'producer-id',
  'topic-id',
  'max-decompressed-bytes',
  'broker-is-stopped',
  'follow-links',
] as const

/**
 * Throws InvalidArgumentError if a flag that applies only to a directory was given for a cluster.
 */
export function refuseDirFlags(flags: Partial<AppendFlags>): void {
  const given =
    flags.fsync !== 'end'
      ? 'fsync'
      : DIR_FLAGS.find((name) => flags[name] !== undefined && flags[name] !== false)
  if (given !== undefined) {
    throw new InvalidArgumentError(`--${given} is for directories, not for a cluster`)
  }
  if (flags.input === 'batches') {
    throw new InvalidArgumentError('--input batches is for directories, not for a cluster')
  }
}
