import { WorkAhead } from '../../base/platform/work-ahead.ts'
import { besideWorkers, type WalkOptions, walkToEnd } from '../../sources/operation.ts'
import { ChunkWorker, LogChunks } from '../../sources/parallel/chunk-walk.ts'
import { type BatchesAhead, ChunkBoard } from '../../sources/parallel/chunks.ts'
import { diskFileSystem } from '../../storage/index.ts'
import type { PartitionOutcome, VerifyAhead } from './ahead.ts'
import { planUnits, type VerifyPlan } from './plan.ts'
import { verify, type VerifyOptions, type VerifyTotals } from './run.ts'

export interface ThreadedVerifyOptions extends Omit<
  VerifyOptions,
  'fileSystem' | 'load' | 'ahead'
> {
  /**
   * Threads to use at most. If partitions are handed out, all of them are workers, and this thread puts together what
   * they find; in one large partition it does its share.
   */
  readonly threads: number
  /** Size of the chunks that a large partition is cut into; for tests. */
  readonly chunkBytes?: number
}

/**
 * Runs {@link verify} on the disk with several threads: the same findings in the same order.
 * @throws what `verify` throws
 */
export async function verifyInThreads(
  paths: Parameters<typeof verify>[0],
  options: ThreadedVerifyOptions,
  walkOptions: WalkOptions = {},
): Promise<VerifyTotals> {
  const plan = planUnits(diskFileSystem, paths, options)
  // A watcher sees only the walk of this thread.
  const units = options.watch === undefined ? plan : { ...plan, partitions: [] }
  const ahead = new UnitsAhead(units, options.threads)
  try {
    const walk = verify(paths, { ...options, fileSystem: diskFileSystem, ahead })
    return await walkToEnd(walk, besideWorkers(walkOptions, ahead))
  } finally {
    ahead.done()
    await ahead.close()
  }
}

/** What the workers know of whole partitions, and of the chunks of large ones. */
class UnitsAhead extends WorkAhead<PartitionOutcome> implements VerifyAhead {
  readonly #indexes: ReadonlyMap<string, number>
  /** Large partitions that the walk has not passed, in order. */
  #boards: readonly ChunkBoard[]
  /** The one that the walk is in, with this thread's part in it. */
  #current: { readonly board: ChunkBoard; readonly helper: ChunkWorker } | undefined

  constructor(plan: VerifyPlan, threads: number) {
    const count = plan.partitions.length
    const unitCount = plan.chunks.reduce((sum, each) => sum + each.chunks, count)
    const workerCount = Math.min(count === 0 ? threads - 1 : threads, unitCount)
    super({ kind: 'verify', job: plan, count, workerCount })
    this.#indexes = new Map(plan.partitions.map(({ dir }, index) => [dir, index]))
    this.#boards = plan.chunks.map((chunks) => new ChunkBoard(chunks))
  }

  partition(dir: string): Generator<number, PartitionOutcome | undefined, void> {
    return this.waitFor(this.#indexes.get(dir))
  }

  batches(log: string): BatchesAhead | undefined {
    const has = ({ plan }: ChunkBoard): boolean => plan.logs.some(({ path }) => path === log)
    if (this.#current === undefined || !has(this.#current.board)) {
      this.done()
      const board = this.#boards.find(has)
      if (board === undefined) return undefined
      this.#current = { board, helper: new ChunkWorker(diskFileSystem, board) }
    }
    const { board, helper } = this.#current
    const planned = board.plan.logs.find(({ path }) => path === log)
    const chunks = planned && new LogChunks(board, helper, planned)
    return chunks && { headerAt: (at) => (this.hasLostWorker ? undefined : chunks.headerAt(at)) }
  }

  done(): void {
    if (this.#current === undefined) return
    const { board, helper } = this.#current
    this.#current = undefined
    helper.close()
    board.consume(board.plan.chunks) // threads that wait for space are released
    this.#boards = this.#boards.filter((each) => each !== board)
  }
}
