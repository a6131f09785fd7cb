/**
 * Finds out which offsets each source of `recover --from` holds without damage. If a source is
 * intact in a range and still lacks records there, compaction or `erase` removed them, and they are
 * not lost.
 */
import type { OffsetSpan } from '../../../sources/losses/missing-offsets.ts'
import { type ExaminedLog, type Hole, holesOf, needsFilling } from './holes.ts'
import type { LogCopy } from './log-copy.ts'
import { LogSurvey } from './survey.ts'

/** The range of offsets that a log should have, and the damaged places in it. */
interface Covered extends OffsetSpan {
  readonly damage: readonly Hole[]
  readonly hasTransactions: boolean
}

/**
 * A cache of the offsets that each source covers. A source is read completely when it is first
 * asked about.
 */
export class Coverage {
  readonly #config: ExaminedLog['options']['config']
  readonly #coveredByLog = new Map<LogCopy, Covered>()

  constructor({ config }: ExaminedLog['options']) {
    this.#config = config
  }

  of(log: LogCopy): Covered {
    let covered = this.#coveredByLog.get(log)
    if (covered === undefined) {
      const survey = new LogSurvey(log)
      const options = { fs: log.fs, config: this.#config }
      const damage = holesOf({ log, expectedLog: log.expectedLog, survey, options }).filter(
        needsFilling,
      )
      const [base = 0n] = log.bases
      const first = damage[0]?.from ?? base
      covered = {
        from: first < base ? first : base,
        to: survey.gaps.at(-1)?.from ?? base,
        damage,
        hasTransactions: survey.hasTransactions,
      }
      this.#coveredByLog.set(log, covered)
    }
    return covered
  }

  /**
   * Whether the log covers this range without damage, so that any offset which it lacks there was
   * removed on purpose.
   */
  isIntact(log: LogCopy, { from, to }: OffsetSpan): boolean {
    // A copy that is no replica of the cluster may be a mirror, which has only placeholders for the
    // offsets that it missed.
    if (log.isr === 'unknown' && log.hasMissed(from, to)) return false
    const covered = this.of(log)
    return (
      covered.from <= from &&
      covered.to >= to &&
      !covered.damage.some((hole) => hole.from < to && hole.to > from)
    )
  }
}
