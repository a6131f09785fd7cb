import { performance, setImmediate } from '../../base/platform/timers.ts'
import type { Log } from '../../storage/index.ts'

/** After so many checks of paths in a second, that of each log is checked only once in it. */
const PATH_CHECKS = 200

/** When a log was last checked, by the counts of {@link PlacementChecks}. */
interface Checked {
  turn: number
  pathSecond: number
}

/**
 * Notices that another process has removed, truncated or moved a log's active segment, which a write would hide. A check
 * costs more than appending a small batch, so each log gets one in a turn of the event loop. A busy broker mostly
 * asks the open file, which shows a removal or a truncation. A move loses nothing, and may show a second later.
 */
export class PlacementChecks {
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
