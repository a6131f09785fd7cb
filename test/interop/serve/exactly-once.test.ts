import { join } from 'node:path'
import { expect, it } from 'vitest'
import { randomNumbers } from '../../../src/operations/bench/workload.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { findCopiers } from '../clients/copiers.ts'
import { ExactlyOnceCampaign } from './exactly-once/campaign.ts'

/** Two rounds of test/campaigns/exactly-once-campaign.ts. SEED=n repeats the moments of a run. */
it('copies made in transactions have each record once after clients and broker were killed', async () => {
  const seed = Number(process.env['SEED'] ?? Date.now() % 1_000_000)
  const lines = [`SEED=${seed}`]
  const tell = (line: string): void => void lines.push(line)
  const campaign = { dir: join(temporaryDir(), 'root'), rounds: 2, random: randomNumbers(seed) }
  const { records, kills } = await ExactlyOnceCampaign.run({ ...campaign, tell }).catch(
    (error: unknown) => {
      throw new Error(lines.join('\n'), { cause: error })
    },
  )
  expect(records).toBeGreaterThan(0)
  expect(Object.fromEntries(kills)).toEqual({
    ...{ broker: 2, java: 1, librdkafka: 1, platformatic: 1 },
    ...((await findCopiers()).has('franz-go') && { 'franz-go': 1 }),
  })
})
