import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { seededRandom } from '../../support/fault-file-system.ts'
import { faultsOver, reportedLogDirs } from '../../support/dirs/faults-over.ts'
import { makeNeighbour } from '../../support/dirs/neighbours.ts'
import { runs, SEED } from '../../support/part.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** `test/campaigns/neighbour-campaign.ts` does the same with many more. */
it('directories like those that people reported get true answers, and stay as they are', async () => {
  const sources = reportedLogDirs(join(temporaryDir(), 'cases'))
  expect(sources.length).toBeGreaterThan(20)
  for (let n = 0; n < runs(10); n++) {
    const random = seededRandom(SEED + n)
    const logDir = join(temporaryDir(), 'root')
    cpSync(sources[Math.floor(random() * sources.length)] ?? '', logDir, { recursive: true })
    const changes = makeNeighbour(logDir, random)
    expect({ changes, faults: await faultsOver(logDir, random) }).toEqual({ changes, faults: [] })
  }
})
