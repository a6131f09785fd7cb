import { join } from 'node:path'
import { allowedThreads } from '../../base/platform/thread-budget.ts'
import { WorkAhead } from '../../base/platform/work-ahead.ts'
import { MAGIC_POSITION, MAGIC_VALUE_V2, RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import {
  CLEANED_SUFFIX,
  diskFileSystem,
  type FileSystem,
  LOG_SUFFIX,
  logFileName,
  offsetIndexFileName,
  offsetOfFileName,
  type VerifiedHeaders,
  VerifiedLogs,
  SWAP_SUFFIX,
} from '../../storage/index.ts'
import type { VerifyPlan } from '../verify/plan.ts'
import { ChunkWorker, LogChunks } from '../../sources/parallel/chunk-walk.ts'
import {
  CHUNK_BYTES,
  ChunkBoard,
  planChunks,
  THREADS_FROM_BYTES,
} from '../../sources/parallel/chunks.ts'

/** After this long the walk no longer waits for a thread to finish a chunk. */
const PATIENCE_MS = 10_000

export interface RepairThreadsOptions {
  /** That of the repair. The workers read the disk, which is below it. */
  readonly fs: FileSystem
  /** By default as many as the cores and the memory allow. */
  readonly threads: number | undefined
  /** Offsets below it are skipped in a segment that has its index; 0 checks all. */
  readonly recoveryPoint: bigint
  /** No log is taken to have its index. */
  readonly withoutIndexes: boolean
  /** From this many bytes on; for tests. */
  readonly threadsFromBytes?: number | undefined
  /** Size of the chunks; for tests. */
  readonly chunkBytes?: number | undefined
}

interface PlannedLog {
  readonly path: string
  readonly baseOffset: bigint
  readonly size: number
  readonly hasIndex: boolean
}

/**
 * Threads that compute the checksums of a partition on the disk ahead of its recovery, which is one synchronous walk.
 * What they know of a batch is true of the bytes at its place, so that recovery decides as it does without them. Close it.
 */
export class RepairThreads {
  readonly verifiedLogs: VerifiedLogs
  readonly #boards: readonly ChunkBoard[]
  readonly #workers: WorkAhead<never>
  readonly #helpers: ChunkWorker[] = []
  /** Paths of the logs whose chunks were asked for: there is only one walk over them. */
  readonly #walked = new Set<string>()

  private constructor(boards: readonly ChunkBoard[], workerCount: number) {
    this.#boards = boards
    const job: VerifyPlan = { partitions: [], chunks: boards.map(({ plan }) => plan) }
    this.#workers = new WorkAhead({ kind: 'repair', job, count: 0, workerCount })
    this.verifiedLogs = new VerifiedLogs((path, size) => this.#ahead(path, size))
  }

  /** Without threads if they would not pay. */
  static start(dir: string, options: RepairThreadsOptions): RepairThreads {
    const { chunkBytes = CHUNK_BYTES } = options
    // The workers would read files that a writer has replaced since a dry run has held them.
    const isAlone = options.threads === 1 || options.fs.dryRun?.hasWriter(dir) === true
    const logs = isAlone ? [] : logsToWalk(dir, options)
    const threads = areLarge(logs, options) ? allowedThreads('repair', options.threads) : 1
    if (threads === 1) return new RepairThreads([], 0)
    // Segments without an index are recovered while they are loaded, the others after that.
    const boards = [logs.filter((log) => !log.hasIndex), logs.filter((log) => log.hasIndex)]
      .filter((each) => each.length > 0)
      .map((each) => new ChunkBoard(planChunks(each, { deep: false, chunkBytes })))
    return new RepairThreads(boards, threads - 1)
  }

  #ahead(path: string, size: number): VerifiedHeaders | undefined {
    for (const board of this.#boards) {
      const log = board.plan.logs.find((each) => each.path === path && each.size === size)
      if (log === undefined) continue
      if (this.#walked.has(path)) return undefined
      this.#walked.add(path)
      const helper = new ChunkWorker(diskFileSystem, board)
      this.#helpers.push(helper)
      return new PatientHeaders(new LogChunks(board, helper, log))
    }
    return undefined
  }

  close(): void {
    for (const helper of this.#helpers) helper.close()
    for (const board of this.#boards) board.consume(board.plan.chunks)
    void this.#workers.close()
  }
}

/** Whether a partition has so many bytes to check that it gets threads of its own. */
export function needsThreads(dir: string, options: Omit<RepairThreadsOptions, 'threads'>): boolean {
  return areLarge(logsToWalk(dir, options), options)
}

function areLarge(
  logs: readonly PlannedLog[],
  { threadsFromBytes = THREADS_FROM_BYTES.plain }: Pick<RepairThreadsOptions, 'threadsFromBytes'>,
): boolean {
  return logs.reduce((sum, { size }) => sum + size, 0) >= threadsFromBytes
}

/** The logs that recovery walks, by base offset; none if an interrupted compaction will replace some. */
function logsToWalk(
  dir: string,
  options: Omit<RepairThreadsOptions, 'threads'>,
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

/** Waits for chunks that are being worked on. */
class PatientHeaders implements VerifiedHeaders {
  readonly #chunks: LogChunks
  #hasGivenUp = false

  constructor(chunks: LogChunks) {
    this.#chunks = chunks
  }

  headerAt(position: number): Buffer | undefined {
    if (this.#hasGivenUp) return undefined
    let header = this.#chunks.headerAt(position)
    if (header === 'pending') {
      const until = performance.now() + PATIENCE_MS
      while (header === 'pending' && performance.now() < until) {
        header = this.#chunks.headerAt(position)
      }
      if (header === 'pending') {
        this.#hasGivenUp = true
        return undefined
      }
    }
    return header !== undefined && isWholeHeader(header) ? header : undefined
  }
}

/** Older formats are left to the walk, which checks more than their checksums. */
function isWholeHeader(header: Buffer): boolean {
  return header[MAGIC_POSITION] === MAGIC_VALUE_V2 && header.length >= RECORD_BATCH_OVERHEAD
}
