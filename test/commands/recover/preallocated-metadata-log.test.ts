import { readdirSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Recover from '../../../src/commands/recover.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

/** The metadata log as a clean stop of Kafka 4.4 leaves it. */
async function stopped(): Promise<string> {
  const dir = join(copyFixture('releases/4.4.0'), '__cluster_metadata-0')
  await succeeds(Recover, dir, '--no-backup')
  for (const name of readdirSync(dir).filter((each) => each.endsWith('index')))
    truncateSync(join(dir, name), 1200)
  return dir
}

it('takes the preallocated indexes of a stopped metadata log for no damage', async () => {
  expect(await succeeds(Recover, await stopped(), '--dry-run')).toContain('This is not damage')
})

it('closes a metadata log that was not closed, and finds damage only if there is some', async () => {
  const dir = await stopped()
  const namesOf = (suffix: string) => readdirSync(dir).filter((name) => name.endsWith(suffix))
  const snapshots = namesOf('.snapshot')
  for (const name of snapshots) rmSync(join(dir, name))
  expect(await succeeds(Recover, dir, '--dry-run', '--verbose')).toContain(snapshots.at(-1))
  for (const name of namesOf('.index')) rmSync(join(dir, name))
  expect((await runCommand(Recover, [dir, '--dry-run'])).exitStatus).toBe(3)
})
