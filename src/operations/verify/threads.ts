import type { Worker } from 'node:worker_threads'
import { diskFileSystem } from '../../storage/index.ts'
import { OptionalWorkers } from '../../base/platform/optional-workers.ts'
import type {
  PartitionOutcome,
  PartitionUnit,
  VerifyAhead,
  VerifyAnswer,
  VerifyUnit,
} from './ahead.ts'
import { ChunkWorker, LogChunks } from '../../sources/parallel/chunk-walk.ts'
import { type BatchesAhead, ChunkBoard } from '../../sources/parallel/chunks.ts'
import { planUnits, type VerifyPlan } from './plan.ts'
import { verify, type VerifyOptions, type VerifyTotals } from './run.ts'
import { yieldEvery } from '../../base/concurrency/yield-every.ts'

/** The longest time that messages of the threads wait for the walk. */
const LET_IN_EVERY_MS = 8
/** No new partition is handed out while this many findings wait for their turn. */
const MAX_WAITING_FINDINGS = 10_000
const NOTHING: VerifyTotals = { partitions: 0, segments: 0, bytes: 0, batches: 0, records: 0 }

export interface ThreadedVerifyOptions extends Pick<
  VerifyOptions,
  'deep' | 'onFinding' | 'nodes' | 'nextBases' | 'layouts' | 'watch' | 'onDamagedEnd'
> {
  /**
   * Threads to use at most. If partitions are handed out, all of them are workers, and this thread puts together what
   * they find; in one large partition it does its share.
   */
  readonly threads: number
  /** What the workers run; for tests. */
  readonly workerEntry?: URL
  /** Size of the chunks that a large partition is cut into; for tests. */
  readonly chunkBytes?: number
}

/**
 * {@link verify} on the disk with several threads: the same findings in the same order. Yields the bytes of logs that
 * are done. Ending the iteration early stops the threads.
 * @throws what `verify` throws
 */
export async function* verifyInThreads(
  paths: Parameters<typeof verify>[0],
  options: ThreadedVerifyOptions,
): AsyncGenerator<number, VerifyTotals, void> {
  const { deep, onFinding, threads, chunkBytes, nodes, layouts, watch, onDamagedEnd } = options
  const plan = planUnits(diskFileSystem, paths, { deep, threads, chunkBytes })
  // A watcher sees only the walk of this thread.
  const units = watch === undefined ? plan : { ...plan, partitions: [] }
  const pool = new VerifyPool(units, threads, options.workerEntry)
  const walk = verify(paths, {
    nextBases: options.nextBases,
    fileSystem: diskFileSystem,
    deep,
    onFinding,
    nodes,
    layouts,
    watch,
    onDamagedEnd,
    ahead: pool,
  })
  try {
    let doneBytes = 0
    for (let step = walk.next(); ; step = walk.next()) {
      if (step.done === true) return step.value
      await pool.caughtUp()
      // A segment counts when its bytes are checked and, being taken over, when it is walked: never let it shrink.
      doneBytes = Math.max(doneBytes, step.value + pool.doneBytes)
      yield doneBytes
    }
  } finally {
    walk.return(NOTHING)
    await pool.close()
  }
}

/** A unit that a thread has taken, with what it said last. */
interface Taken {
  doneBytes: number
  answer: Exclude<VerifyAnswer, { kind: 'progress' }> | undefined
}

/**
 * The threads, and what they know: partitions are taken in the order of the walk, an answer is kept until it is requested.
 * Who finds no partition left joins in the chunks of the first large one.
 */
class VerifyPool implements VerifyAhead {
  readonly #workers: OptionalWorkers
  readonly #idle = new Set<Worker>()
  /** By path: what no thread has taken, in order. */
  readonly #waiting: Map<string, PartitionUnit>
  /** Large partitions that the walk has not passed, in order. */
  #boards: readonly ChunkBoard[]
  /** The large partition that each thread joined in last. */
  readonly #joined = new Map<Worker, ChunkBoard>()
  /** The one that the walk is in, with this thread's part in it. */
  #current: { readonly board: ChunkBoard; readonly helper: ChunkWorker } | undefined
  readonly #yieldIfDue = yieldEvery(LET_IN_EVERY_MS)
  readonly #taken = new Map<string, Taken>()
  #waitingFindings = 0
  /** A worker has ended, so a chunk that it had taken may never be done. */
  #hasLostWorker = false
  #isBehind = false
  #wake: (() => void) | undefined

  constructor(plan: VerifyPlan, threads: number, entry: URL | undefined) {
    this.#workers = new OptionalWorkers('verify', entry)
    this.#waiting = new Map(plan.partitions.map((unit) => [unit.path, unit]))
    this.#boards = plan.chunks.map((chunks) => new ChunkBoard(chunks))
    const chunks = plan.chunks.reduce((sum, each) => sum + each.chunks, 0)
    const count = Math.min(
      this.#waiting.size === 0 ? threads - 1 : threads,
      this.#waiting.size + chunks,
    )
    for (const worker of this.#workers.start(count)) {
      worker.on('exit', () => {
        this.#hasLostWorker = true
        this.#idle.delete(worker)
      })
      this.#give(worker)
    }
  }

  /** Of units that were not asked for yet. */
  get doneBytes(): number {
    let sum = 0
    for (const { doneBytes } of this.#taken.values()) sum += doneBytes
    return sum
  }

  partition(dir: string): PartitionOutcome | 'pending' | undefined {
    const answer = this.#ask(dir)
    if (answer === 'pending' || answer?.kind !== 'partition') {
      return answer === 'pending' ? answer : undefined
    }
    this.#waitingFindings -= answer.outcome.findings.length
    for (const worker of [...this.#idle]) this.#give(worker)
    return answer.outcome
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
    return chunks && { headerAt: (at) => (this.#hasLostWorker ? undefined : chunks.headerAt(at)) }
  }

  done(): void {
    if (this.#current === undefined) return
    const { board, helper } = this.#current
    this.#current = undefined
    helper.close()
    board.consume(board.plan.chunks) // threads that wait for space are released
    this.#boards = this.#boards.filter((each) => each !== board)
  }

  /** Resolves at once, or if the last question had no answer yet, when there is something new. */
  async caughtUp(): Promise<void> {
    if (!this.#isBehind) return this.#yieldIfDue()
    this.#isBehind = false
    await new Promise<void>((resolve) => (this.#wake = resolve))
  }

  async close(): Promise<void> {
    this.done()
    await this.#workers.stop()
  }

  /** The answer, which is forgotten. What no thread has taken is left to the walk. */
  #ask(path: string): Taken['answer'] | 'pending' {
    const taken = this.#taken.get(path)
    if (taken === undefined) {
      this.#waiting.delete(path)
      return undefined
    }
    if (taken.answer === undefined) {
      this.#isBehind = true
      return 'pending'
    }
    this.#taken.delete(path)
    return taken.answer
  }

  /** Hands the next partition to a thread that has nothing to do. */
  #give(worker: Worker): void {
    this.#idle.delete(worker)
    const [unit] = this.#waiting.values()
    if (unit === undefined) {
      this.#join(worker)
      return
    }
    if (this.#waitingFindings > MAX_WAITING_FINDINGS) {
      this.#idle.add(worker)
      return
    }
    this.#waiting.delete(unit.path)
    const taken: Taken = { doneBytes: 0, answer: undefined }
    this.#taken.set(unit.path, taken)
    const onExit = (): void => {
      taken.answer = { kind: 'failed' }
      this.#wake?.()
    }
    const onAnswer = (answer: VerifyAnswer): void => {
      if (answer.kind === 'progress') {
        taken.doneBytes = answer.doneBytes
      } else {
        worker.off('message', onAnswer).off('exit', onExit)
        taken.answer = answer
        if (answer.kind === 'partition') {
          taken.doneBytes = answer.outcome.report.logBytes
          this.#waitingFindings += answer.outcome.findings.length
        }
        this.#give(worker)
      }
      this.#wake?.()
    }
    worker.on('message', onAnswer).on('exit', onExit)
    worker.postMessage(unit)
  }

  /** Sends a thread to the first large partition that it has not been to. */
  #join(worker: Worker): void {
    const last = this.#joined.get(worker)
    const board = this.#boards[last === undefined ? 0 : this.#boards.indexOf(last) + 1]
    if (board === undefined) return
    this.#joined.set(worker, board)
    worker.once('message', () => {
      this.#give(worker)
    })
    const unit: VerifyUnit = { kind: 'chunks', plan: board.plan }
    worker.postMessage(unit)
  }
}
