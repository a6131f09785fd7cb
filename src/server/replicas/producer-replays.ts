import type { Log } from '../../storage/index.ts'
import { Lock } from '../lock.ts'
import { stepsInTurns } from '../start/turns.ts'

/** So many take about 10 ms. */
const OFFSETS_AT_ONCE = 10_000n

/** A log that is open for reading replays its producers when they are first asked for. Long replays run in the background, one at a time. */
export class ProducerReplays {
  readonly #turn = new Lock()
  readonly #begun = new WeakSet<Log>()

  /** Whether its producers and its last stable offset can be had at once. If not, they are loaded for a later request. */
  isReady(log: Log): boolean {
    if (log.unreplayedOffsets <= OFFSETS_AT_ONCE) return true
    if (this.#begun.has(log)) return false
    this.#begun.add(log)
    // A fetch meets the same damage. The steps of a log that is closed fail, too.
    stepsInTurns(this.#turn.hold(log.loadProducerState()), () => false).catch(() => undefined)
    return false
  }
}
