import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { seededRandom } from '../support/fault-file-system.ts'
import { faultsOver, reportedRoots } from '../support/folders/faults-over.ts'
import { makeNeighbour } from '../support/folders/neighbours.ts'
import { runs, SEED } from '../support/part.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'

/** `test/campaigns/neighbour-campaign.ts` does the same with many more. */
it('directories like those that people reported get true answers, and stay as they are', async () => {
  const sources = reportedRoots(join(temporaryFolder(), 'cases'))
  expect(sources.length).toBeGreaterThan(20)
  for (let n = 0; n < runs(10); n++) {
    const random = seededRandom(SEED + n)
    const root = join(temporaryFolder(), 'root')
    cpSync(sources[Math.floor(random() * sources.length)] ?? '', root, { recursive: true })
    const changes = makeNeighbour(root, random)
    expect({ changes, faults: await faultsOver(root, random) }).toEqual({ changes, faults: [] })
  }
})
