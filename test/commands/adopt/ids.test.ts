import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Verify from '../../../src/commands/verify.ts'
import { METADATA_DIR_NAME } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { jbodNode } from '../../support/dirs/unpacked.ts'
import { flip, nth, storedBatches } from '../../support/dirs/written-replicas.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const keyed = (n: number): string => join(FIXTURES, `broker-4.1.0/keyed-${n}`)

it('says which ids it has chosen, and takes the release of the source', async () => {
  const logDir = temporaryDir()
  const text = await succeeds(Adopt, keyed(0), '--into', logDir)
  const id = /cluster.id=(.*)/.exec(readFileSync(join(logDir, 'meta.properties'), 'utf8'))?.[1]
  expect(text).toContain(`for Kafka 4.1 or later, with node.id=1 and the cluster id ${id}`)
  const given = ['--into', temporaryDir(), '--release-version', '4.4']
  expect(await succeeds(Adopt, keyed(0), ...given)).toContain('for Kafka 4.4 or later')
})

it('writes the given ids, and refuses others for that directory', async () => {
  const logDir = temporaryDir()
  await succeeds(Adopt, keyed(0), '--into', logDir, '--node-id=0', '--cluster-id=shop')
  await succeeds(Verify, logDir)
  const before = dirState(logDir)
  for (const flag of ['--node-id=1', '--cluster-id=other', '--cluster-id= '])
    expect((await runCommand(Adopt, [keyed(1), '--into', logDir, flag])).exitStatus).toBe(2)
  expect(dirState(logDir)).toEqual(before)
  expect(JSON.parse(await succeeds(Adopt, keyed(1), '--into', logDir, '--json'))).toMatchObject({
    node: { nodeId: 0, clusterId: 'shop', releaseVersion: '4.1' },
  })
})

it('is advised with the release of a damaged metadata log', async () => {
  const { first } = jbodNode()
  flip(nth(storedBatches(join(first, METADATA_DIR_NAME)), 1))
  expect((await runCommand(Verify, [first])).stdout).toContain(
    '--into NEW --release-version 4.1 --node-id 1 --cluster-id',
  )
})
