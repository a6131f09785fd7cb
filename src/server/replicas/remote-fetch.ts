import type { Steps } from '../../base/concurrency/steps.ts'
import { unpooledBuffer } from '../../base/platform/allocation.ts'
import {
  type AbortedTransaction,
  type FetchData,
  type Log,
  originOf,
  withoutBlocking,
} from '../../storage/index.ts'
import { type Fetch, type FetchPart, FetchReader, recordsBytes } from './fetch-reader.ts'
import type { ReplicaManager } from './replica-manager.ts'
import type { ReadResult } from './replica-reader.ts'
import { straddlingAborts } from './straddling-aborts.ts'

/**
 * The size limit of a response's records. Records from a bucket or an archive have no file
 * descriptor to be sent from, so they are kept in memory.
 */
const MAX_BYTES = 8 * 1024 * 1024

/**
 * Reads the partitions of a fetch on a broker that has logs in a bucket or an archive. While a
 * request to the bucket is under way, the broker serves its other clients.
 *
 * @returns undefined if there is nothing to send. The bytes that the waiting fetch reads again are
 * then in the cache.
 */
export function* readRemoteFetch(
  replicas: ReplicaManager,
  fetch: Fetch,
): Steps<readonly ReadResult[] | undefined> {
  const reader = new FetchReader(replicas, {
    ...fetch,
    minBytes: 1,
    maxBytes: Math.min(fetch.maxBytes, MAX_BYTES),
  })
  const results: ReadResult[] = []
  for (const part of fetch.parts) {
    const result = yield* withoutBlocking(() => inOneStep(() => reader.read(part)))
    results.push(yield* withRecords(replicas, part, result))
    yield
  }
  return reader.isComplete ? results : undefined
}

function* withRecords(
  replicas: ReplicaManager,
  { partition }: FetchPart,
  result: ReadResult,
): Steps<ReadResult> {
  const { data } = result
  const slice = data?.slice
  if (
    !('log' in partition) ||
    data === undefined ||
    slice === undefined ||
    recordsBytes(result) === 0
  )
    return result
  try {
    // A local file has a descriptor, and its records are sent from that.
    if (slice.file.fd >= 0) return result
    const records = unpooledBuffer(slice.length)
    const length = yield* withoutBlocking(() =>
      inOneStep(() => slice.file.read(records, 0, slice.length, slice.position)),
    )
    const abortedTransactions = yield* allAborted(partition.log, data)
    return {
      ...result,
      data: { ...data, abortedTransactions },
      records: records.subarray(0, length),
    }
  } catch (error) {
    return replicas.failedToRead(partition, error)
  }
}

/**
 * Returns the aborted transactions of a read. Below the local log start offset of a tiered log, it
 * adds those that begin in the bucket and are aborted in the local segments.
 */
function* allAborted(
  log: Log,
  { abortedTransactions: indexed, fetchOffset }: FetchData,
): Steps<FetchData['abortedTransactions']> {
  const localStart = originOf(log.fs, log.dir).remotePart?.localLogStartOffset ?? 0n
  if (indexed === undefined || fetchOffset.offset >= localStart) return indexed
  const straddling = yield* withoutBlocking(() => straddlingAborts(log, localStart))
  const isListed = ({ producerId, firstOffset }: AbortedTransaction): boolean =>
    indexed.some((each) => each.producerId === producerId && each.firstOffset === firstOffset)
  return [...indexed, ...straddling.filter((each) => !isListed(each))]
}

/** Wraps a function as a generator that never yields. */
function* inOneStep<T>(work: () => T): Steps<T> {
  yield* []
  return work()
}
