// Mirrors, exports and restores a changing topic on the test broker, while requests fail and
// signals arrive. The results are compared with a list of what was written. A run takes a few of
// the seeded histories, or all of them with EXHAUSTIVE=1.
import { expect, onTestFailed, test } from 'vitest'
import { History } from '../../support/backup-histories/history.ts'
import { part } from '../../support/part.ts'
import { newStateDirectory } from '../../support/restore.ts'

const SEEDS = Array.from({ length: 200 }, (_, index) => index + 1)
/** Records of an added partition are deleted before the next mirror, and a topic returns with fewer partitions. */
const FOUND = [3, 7]

test.each([...new Set([...FOUND, ...part(SEEDS, 70)])])(
  'the backups and exports of history %i equal the ledger',
  async (seed) => {
    newStateDirectory()
    const history = await History.start(seed)
    onTestFailed(() => console.error(history.steps.join('\n')))
    await history.play()
    const { succeeded, compared } = history.counts
    expect(compared).toBeGreaterThanOrEqual(3)
    expect(compared).toBeGreaterThan(succeeded / 2)
  },
)
