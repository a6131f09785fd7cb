/**
 * Speeds up `recover` and `reindex` on a large partition, by computing the checksums of its batches
 * in worker threads.
 */
import { join } from 'node:path'
import { allowedThreads } from '../../base/platform/thread-budget.ts'
import { WorkAhead } from '../../base/platform/work-ahead.ts'
import { MAGIC_POSITION, MAGIC_VALUE_V2, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import {
  CLEANED_SUFFIX,
  type FileSystem,
  isDryRunBesideWriter,
  LOG_SUFFIX,
  logFileName,
  offsetIndexFileName,
  offsetOfFileName,
  type VerifiedHeaders,
  VerifiedLogs,
  SWAP_SUFFIX,
} from '../../storage/index.ts'
import {
  CHECKSUM_CHUNK_BYTES,
  ChunksAhead,
  planChunks,
  THREADS_FROM_BYTES,
} from '../../sources/parallel/chunks.ts'

export interface ChecksumThreadsOptions {
  /** The file system of the repair. The workers do not use it, and read the disk directly. */
  readonly fs: FileSystem
  /** The number of threads. By default it is as many as the cores and the memory allow. */
  readonly threads: number | undefined
  /**
   * The recovery point. Segments below it are skipped if they have an offset index, so 0 checks
   * all.
   */
  readonly recoveryPoint: bigint
  /** Whether to treat every segment as if it had no index, as `reindex` does. */
  readonly withoutIndexes: boolean
  /** The number of bytes to check from which on threads are used. Only tests set it. */
  readonly threadsFromBytes?: number | undefined
  /** The size of the chunks that the workers take. Only tests set it. */
  readonly chunkBytes?: number | undefined
}

interface PlannedLog {
  readonly path: string
  readonly baseOffset: bigint
  readonly size: number
  readonly hasIndex: boolean
}

/**
 * Threads that compute the checksums of a partition on the disk ahead of its recovery, which is one
 * synchronous walk. Recovery gets their results through `verifiedLogs`. A result only states a fact
 * about the bytes at a position, so recovery decides exactly as it would without the threads. The
 * owner must call `close`.
 */
export class ChecksumThreads {
  readonly verifiedLogs: VerifiedLogs
  readonly #workers = new WorkAhead('repair')
  readonly #logs: readonly PlannedLog[]
  readonly #chunks: ChunksAhead | undefined

  private constructor(logs: readonly PlannedLog[], workerCount: number, chunkBytes: number) {
    this.verifiedLogs = new VerifiedLogs((path, size) => this.#verifiedHeadersOf(path, size))
    // The workers follow the order of the loader, which recovers the segments without an index
    // while it loads them, and the others after that.
    this.#logs = logs.toSorted((a, b) => Number(a.hasIndex) - Number(b.hasIndex))
    if (workerCount === 0) return
    const plan = planChunks(this.#logs, { deep: false, chunkBytes })
    this.#workers.start(workerCount)
    this.#chunks = new ChunksAhead(this.#workers, plan)
    this.#workers.end()
  }

  /**
   * Starts the threads for a partition. None is started if the partition is too small to benefit.
   */
  static start(dir: string, options: ChecksumThreadsOptions): ChecksumThreads {
    const { chunkBytes = CHECKSUM_CHUNK_BYTES } = options
    // In a dry run beside a writer, the workers could read files that the writer has replaced since
    // the dry run opened them.
    const isAlone = options.threads === 1 || isDryRunBesideWriter(options.fs, dir)
    const logs = isAlone ? [] : logsToWalk(dir, options)
    const threads = areLarge(logs, options) ? allowedThreads('repair', options.threads) : 1
    return new ChecksumThreads(logs, threads - 1, chunkBytes)
  }

  /**
   * Returns the headers of the batches that the workers have verified in a file, or undefined if
   * they were not given that file at this size.
   */
  #verifiedHeadersOf(path: string, size: number): VerifiedHeaders | undefined {
    const isPlanned = (log: PlannedLog): boolean => log.path === path && log.size === size
    const known = this.#chunks && this.#logs.some(isPlanned) && this.#chunks.batches(path)
    return known ? { headerAt: (position) => ifWholeHeader(known.headerAt(position)) } : undefined
  }

  close(): void {
    void this.#workers.close()
  }
}

/** Whether a partition has so many bytes to check that it gets threads of its own. */
export function needsThreads(
  dir: string,
  options: Omit<ChecksumThreadsOptions, 'threads'>,
): boolean {
  return areLarge(logsToWalk(dir, options), options)
}

function areLarge(
  logs: readonly PlannedLog[],
  { threadsFromBytes = THREADS_FROM_BYTES.plain }: Pick<ChecksumThreadsOptions, 'threadsFromBytes'>,
): boolean {
  return logs.reduce((sum, { size }) => sum + size, 0) >= threadsFromBytes
}

/**
 * Returns the segments that recovery will read, in offset order. The list is empty if an
 * interrupted compaction will replace some of them.
 */
function logsToWalk(
  dir: string,
  options: Omit<ChecksumThreadsOptions, 'threads'>,
): readonly PlannedLog[] {
  const names = new Set(options.fs.list(dir))
  for (const name of names) {
    if (name.endsWith(SWAP_SUFFIX) || name.endsWith(CLEANED_SUFFIX)) return []
  }
  const bases = [...names]
    .map((name) => (name.endsWith(LOG_SUFFIX) ? offsetOfFileName(name) : undefined))
    .filter((base) => base !== undefined)
    .sort((a, b) => (a < b ? -1 : 1))
  const first = bases.findLast((base) => base <= options.recoveryPoint) ?? 0n
  return bases
    .map((baseOffset) => {
      const path = join(dir, logFileName(baseOffset))
      const hasIndex = !options.withoutIndexes && names.has(offsetIndexFileName(baseOffset))
      return { path, baseOffset, size: options.fs.stat(path)?.size ?? 0, hasIndex }
    })
    .filter(({ baseOffset, hasIndex }) => !hasIndex || baseOffset >= first)
}

/**
 * Returns the header only if it is a complete v2 header. Older formats are left to the walk, which
 * checks more than their checksums.
 */
function ifWholeHeader(header: Buffer | undefined): Buffer | undefined {
  if (header?.[MAGIC_POSITION] !== MAGIC_VALUE_V2) return undefined
  return header.length >= RECORD_BATCH_OVERHEAD ? header : undefined
}
