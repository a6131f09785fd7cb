import type { Interfaces } from '@oclif/core'
import { InvalidArgumentError } from '../base/errors.ts'
import { decodeEncodedText } from '../formats/encoding.ts'
import { allowsLargeRows } from '../formats/input/limits.ts'
import { partitionerOf } from '../operations/append/partitioner.ts'
import type { AppendRequest } from '../operations/append/run.ts'
import { openAppendInput } from './append-input.ts'
import {
  type appendFlags,
  appendOptionsOf,
  appendTargetOf,
  type batchFlags,
  checkAppendFlags,
  headersOf,
  refuseDirFlags,
  type writeFlags,
} from './flags/append.ts'
import type { clusterFlags } from './flags/cluster.ts'
import { encodingsOf, nowOf } from './flags/common.ts'
import { schemaEncodingOf, type schemaFlags } from './flags/schema.ts'
import { noteOtherHash } from './kcat-notes.ts'
import type { OtherTools } from './other-tools.ts'

type ParsedFlags = Omit<
  Interfaces.InferredFlags<
    typeof appendFlags &
      typeof schemaFlags &
      typeof batchFlags &
      typeof writeFlags &
      typeof clusterFlags
  >,
  'json'
>

/**
 * Turns the arguments and flags of `append` into its request, and loads the schemas that they name.
 * Throws InvalidArgumentError for flags that do not go together.
 *
 * @param tools the flags of kcat that the user has typed, since `-P` brings kcat's defaults
 */
export async function appendRequestOf(
  args: readonly string[],
  flags: ParsedFlags,
  tools: OtherTools,
  onNote: (text: string) => void,
): Promise<Omit<AppendRequest, 'isTyped'>> {
  checkAppendFlags(flags)
  const target = appendTargetOf(args, flags, { acceptsLogDir: false })
  if (target.kind === 'cluster') refuseDirFlags(flags)
  if (target.kind === 'log-dir' && flags.input === 'batches')
    throw new InvalidArgumentError('--input batches needs one partition: add --partition N')
  const namedPartitioner =
    flags.partitioner === undefined ? undefined : await partitionerOf(flags.partitioner)
  const headers = headersOf(flags)
  const writing = appendOptionsOf(flags)
  const encodings = encodingsOf(flags)
  const key =
    flags.key === undefined || flags.key === flags['null-marker']
      ? undefined
      : decodeEncodedText(flags.key, encodings.key, '--key')
  const hasLargeRows = allowsLargeRows(writing.config)
  const encoding = await schemaEncodingOf(flags, target, onNote)
  const reading = { encodings, hasLargeRows, schemas: encoding?.schemas }
  const { paths } = target
  return {
    target,
    paths: flags.value !== undefined ? [] : paths.length === 0 ? ['-'] : paths,
    openInput: (options) => openAppendInput(paths, flags, tools, { ...reading, ...options }),
    isNdjson: flags.input === 'ndjson',
    batches:
      flags.input === 'batches'
        ? { as: flags.as ?? 'leader', allowLowerEpoch: flags['allow-lower-epoch'] }
        : undefined,
    records: {
      headers,
      key,
      emptyAsNull: flags['empty-as-null'],
      encoding,
      newTimestamps: flags['new-timestamps'],
      lingerMs: flags['linger-ms'],
    },
    timestamp: flags.timestamp,
    throughput: flags.throughput,
    partitioning: {
      named: namedPartitioner,
      // kcat hashes keys with crc32, so -P prefers that hash unless the topic's keys prove another.
      preferred: tools.has('-P') ? 'crc32' : undefined,
      onPreferred: () => noteOtherHash(tools),
    },
    isOnePartition: target.kind === 'partition-dir' || flags.partition !== undefined,
    partitions: flags.partitions,
    changesTopic: (flags.config ?? flags.partitions) !== undefined,
    writing,
    now: () => nowOf(flags.now),
  }
}
