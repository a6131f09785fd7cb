import { performance, setImmediate } from '../../base/platform/timers.ts'
import type { Log } from '../../storage/index.ts'

/**
 * After this many checks by path within a second, each log's path is checked at most once in the
 * rest of that second.
 */
const PATH_CHECKS = 200

/**
 * The turn of the event loop in which a log was last checked, and the second in which its path was,
 * by the counters of {@link ActiveSegmentChecks}.
 */
interface Checked {
  turn: number
  pathSecond: number
}

/**
 * Detects that another process has removed, truncated or moved a log's active segment, in which
 * case writes would still succeed. A check costs more than appending a small batch, so each log
 * gets at most one in a turn of the event loop. A busy broker mostly checks only the open file,
 * which shows a removal or a truncation, and not the path. A move loses nothing, and may be
 * detected a second later.
 */
export class ActiveSegmentChecks {
  readonly #checked = new WeakMap<Log, Checked>()
  #turn = 0
  #isInTurn = false
  #second = 0
  #secondEndMs = 0
  #pathChecks = 0

  /** @throws StorageIoError as `Log.ensureInPlace` */
  ensureInPlace(log: Log): void {
    let checked = this.#checked.get(log)
    if (checked === undefined) this.#checked.set(log, (checked = { turn: -1, pathSecond: -1 }))
    if (checked.turn === this.#turn) return
    if (!this.#isInTurn) this.#beginTurn()
    const trustsPath = this.#pathChecks >= PATH_CHECKS && checked.pathSecond === this.#second
    if (!trustsPath || !log.isUntouched) {
      log.ensureInPlace()
      this.#pathChecks++
      checked.pathSecond = this.#second
    }
    checked.turn = this.#turn
  }

  #beginTurn(): void {
    this.#isInTurn = true
    setImmediate(this.#endTurn)
    const now = performance.now()
    if (now < this.#secondEndMs) return
    this.#secondEndMs = now + 1000
    this.#second++
    this.#pathChecks = 0
  }

  readonly #endTurn = (): void => {
    this.#isInTurn = false
    this.#turn++
  }
}
