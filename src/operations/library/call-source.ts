/**
 * Opens and closes the source of a call of `kafkats/operations`: the logs that the call's paths
 * name. Closing turns each omission, which is a part of the source that the answer lacks
 * (sources/omission.ts), into a rejection or a call of `onError`.
 */
import { KafkatsError } from '../../base/errors.ts'
import type { TopicSelection } from '../../sources/locate/topic-selection.ts'
import { type OpenedSource, openSource } from '../../sources/mount/open-source.ts'
import {
  type OperationOptions,
  passErrors,
  type SummaryOptions,
  walkToEnd,
} from '../../sources/operation.ts'
import { checkedPaths, type FunctionName } from './options.ts'
import { replacedByDirectoryTest } from '../verify/named-paths.ts'
import { errorOf, Omissions } from '../../sources/omission.ts'

/**
 * The options of every function that reads. The paths of such a function may lead into archives, S3
 * and the buckets of tiered storage.
 */
export interface ReadingOptions extends OperationOptions {
  /**
   * Read only this topic of a log directory. `readRecords`, `exportRecords` and `topics` take an
   * RE2 expression too.
   */
  readonly topic?: string | undefined
  /** Read only this partition of `topic`. */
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

/** The options `O`, in which `topic` may also be a list of names or expressions. */
export type WithTopics<O> = Omit<O, 'topic'> & {
  /**
   * Read only these topics. Each is a name, or an RE2 expression, which never matches the internal
   * topics.
   */
  readonly topic?: string | readonly string[] | undefined
}

/** One call of a public function. */
export interface LibraryCall {
  readonly name: FunctionName
  readonly path: string | readonly string[]
  readonly options: WithTopics<ReadingOptions> & { readonly allReplicas?: boolean | undefined }
  /** The topics that the option `topic` selects, for a function that takes several. */
  readonly topics?: TopicSelection | undefined
  /**
   * Whether reading continues after a damaged object of a bucket or an archive, which otherwise
   * throws. By default it does with `acceptsPartial` or `onError`.
   */
  readonly skipsDamage?: boolean | undefined
  /**
   * Whether the user has given `skipDamaged`. Records that are damaged, lost or stored elsewhere
   * then cause only a note.
   */
  readonly acceptsPartial?: boolean | undefined
  /**
   * The user's callback, which receives the error of each omission, so that the call does not
   * reject.
   */
  readonly onError?: SummaryOptions['onError']
}

/** Opens the logs that the arguments of a call name. Close the result with {@link closeSource}. */
export async function sourceOfCall(call: LibraryCall): Promise<OpenedSource> {
  const { name, path, options, topics, acceptsPartial = false, onError } = call
  const paths = checkedPaths(path)
  const topic = topics === undefined ? (options as ReadingOptions).topic : undefined
  const { partition, remote, remoteKeys, s3Endpoint, signal, onNote } = options
  const readsRecords = name === 'readRecords' || name === 'exportRecords'
  signal?.throwIfAborted()
  let source: OpenedSource | undefined = undefined
  const omissions = new Omissions((text) => onNote?.(source?.toDisplayText(text) ?? text))
  if (acceptsPartial) omissions.excuse('damaged', 'lost', 'elsewhere')
  source = await openSource(paths, {
    topic,
    partition,
    onNote,
    omissions,
    skipsDamage: call.skipsDamage ?? (acceptsPartial || onError !== undefined),
    signal,
    topics,
    skipsInternal: readsRecords,
    // Free logs are those that are not named like partitions. With `'apart'` they are not added to
    // the partitions, because `verify` finds them itself.
    takesFreeLogs: name === 'verify' ? 'apart' : readsRecords,
    // This callback selects the paths that are identified by their names, and never by their
    // contents.
    byNameOnly: name === 'verify' ? replacedByDirectoryTest(paths) : () => name === 'recover',
    // An unset environment variable often arrives as an empty string.
    remote: remote || undefined,
    s3Endpoint: s3Endpoint || undefined,
    allReplicas: options.allReplicas,
    noSignRequest: options.noSignRequest,
    keyFiles: new Map(Object.entries(remoteKeys ?? {})),
    runWalk: (walk) => walkToEnd(walk, { signal }),
  })
  return source
}

/**
 * Closes the source of a call, and throws the error of its first omission, unless `onError`
 * receives them all.
 * @param isDone false if the call is already ending with another error
 */
export function closeSource(source: OpenedSource, { onError }: LibraryCall, isDone: boolean): void {
  const errors = source.close(!isDone).map((each) => source.toDisplayError(errorOf(each)))
  if (isDone || onError !== undefined) passErrors(errors, { onError })
}

/**
 * Opens the source of a call, runs `work` on it, and closes it. Errors name the paths as the user
 * gave them.
 */
export async function withSource<T>(
  call: LibraryCall,
  work: (source: OpenedSource) => Promise<T>,
): Promise<T> {
  const source = await sourceOfCall(call)
  let isDone = false
  try {
    const result = await work(source)
    isDone = true
    return result
  } catch (error) {
    throw error instanceof KafkatsError ? source.toDisplayError(error) : error
  } finally {
    closeSource(source, call, isDone)
  }
}
