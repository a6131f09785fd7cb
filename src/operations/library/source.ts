import { CorruptObjectError, KafkatsError } from '../../base/errors.ts'
import type { TopicSelection } from '../../sources/locate/topic-selection.ts'
import { type OpenedSource, openSource } from '../../sources/mount/open-source.ts'
import {
  type OperationOptions,
  passErrors,
  type SummaryOptions,
  walkToEnd,
} from '../../sources/operation.ts'
import { checkedPaths, type FunctionName } from './options.ts'
import { entryTest } from '../verify/named-paths.ts'

/** Options of every function that reads. Its paths may lead into archives, S3 and the buckets of tiered storage. */
export interface ReadingOptions extends OperationOptions {
  /**
   * Only this topic of a log directory. `readRecords`, `exportRecords` and `topics` take an RE2
   * expression too.
   */
  readonly topic?: string | undefined
  /** Only this partition of `topic`. */
  readonly partition?: number | undefined
  /** Read older segments from this tiered storage: a directory, an archive or `s3://BUCKET/PREFIX`. */
  readonly remote?: string | undefined
  /** The files of the private keys for encrypted segments, by key id. */
  readonly remoteKeys?: Readonly<Record<string, string>> | undefined
  /** Send requests for `s3://` to this server, and not to AWS. */
  readonly s3Endpoint?: string | undefined
  /** Send requests for `s3://` without credentials, as a public bucket takes them. */
  readonly noSignRequest?: boolean | undefined
}

/** The options `O` of a function, with several names or expressions. */
export type WithTopics<O> = Omit<O, 'topic'> & {
  /**
   * Only these topics. Each is a name, or an RE2 expression that leaves out the internal topics.
   */
  readonly topic?: string | readonly string[] | undefined
}

/** One call of a public function. */
export interface Call {
  readonly name: FunctionName
  readonly path: string | readonly string[]
  readonly options: WithTopics<ReadingOptions> & { readonly allReplicas?: boolean | undefined }
  /** What the option `topic` chooses, for a function that takes several. */
  readonly topics?: TopicSelection | undefined
  /** Takes the damage of objects, and reading continues. Without it damage is thrown. */
  readonly onDamage?: ((error: KafkatsError) => void) | undefined
}

/** Opens what the arguments of a call name. Close it. */
export function sourceOfCall(call: Call): Promise<OpenedSource> {
  const { name, path, options, topics, onDamage } = call
  const paths = checkedPaths(path)
  const topic = topics === undefined ? (options as ReadingOptions).topic : undefined
  const { partition, remote, remoteKeys, s3Endpoint, signal, onNote } = options
  signal?.throwIfAborted()
  return openSource(paths, {
    topic,
    partition,
    onNote,
    onDamage,
    signal,
    topics,
    skipsInternal: name === 'readRecords' || name === 'exportRecords',
    byNameOnly: name === 'verify' ? entryTest(paths) : () => name === 'recover',
    // An unset variable of the environment often arrives as an empty string.
    remote: remote || undefined,
    s3Endpoint: s3Endpoint || undefined,
    allReplicas: options.allReplicas,
    noSignRequest: options.noSignRequest,
    keyFiles: new Map(Object.entries(remoteKeys ?? {})),
    runWalk: (walk) => walkToEnd(walk, { signal }),
  })
}

/** Reports a failed read that the operation did without. A call that skips damage or turns it into findings has dealt with that. */
export function passFailure(
  { failure }: OpenedSource,
  { onDamage, onError }: Call & Pick<SummaryOptions, 'onError'>,
): void {
  const isDealtWith =
    failure instanceof CorruptObjectError && onDamage !== undefined && onError === undefined
  if (failure !== undefined && !isDealtWith) passErrors([failure], { onError })
}

/** Reports the offsets that are lost, after all that is left of the logs was delivered. */
export function passLosses(source: OpenedSource, { onDamage }: Call): void {
  passErrors(
    source.losses.errors.map((each) => source.shownError(each)),
    { onError: onDamage },
  )
}

/** Runs an operation on the source of a call. It rejects if a store has failed a read, unless `onError` takes that. */
export async function withSource<T>(
  call: Call & Pick<SummaryOptions, 'onError'>,
  work: (source: OpenedSource, onError: SummaryOptions['onError']) => Promise<T>,
): Promise<T> {
  const source = await sourceOfCall(call)
  let hasErrors = false
  const onError =
    call.onError &&
    ((error: KafkatsError): void => {
      hasErrors = true
      call.onError?.(source.shownError(error))
    })
  try {
    const result = await work(source, onError)
    if (!hasErrors) passFailure(source, { ...call, onError })
    passLosses(source, call)
    return result
  } catch (error) {
    throw error instanceof KafkatsError ? source.shownError(error) : error
  } finally {
    source.close()
  }
}
