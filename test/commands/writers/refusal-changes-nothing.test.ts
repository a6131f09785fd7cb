import { join } from 'node:path'
import { expect, it } from 'vitest'
import { FIXTURES } from '../../support/fixtures.ts'
import { refusalsOf } from '../../support/refusals.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** `test/campaigns/refusal-campaign.ts` does the same with every log directory of the fixtures. */
it('a command that refuses a directory leaves every byte, name and time', async () => {
  const logDir = join(FIXTURES, 'cases/zeroed-first-segment')
  const { touched, refused, worked } = await refusalsOf(logDir, join(temporaryDir(), 'root'))
  expect(touched).toEqual([])
  expect(refused).toBeGreaterThan(30)
  expect(worked).toBeGreaterThan(10)
})
