import { readFileSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import Recover from '../../../src/commands/recover.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { startS3Server } from '../../support/remote/s3-server.ts'
import { newTarget, recordsIn, withoutOffsets } from '../../support/restore.ts'
import { runCommand } from '../../support/run-command.ts'

const BUCKET = 'broker-4.1.0'
const backup = [`s3://${BUCKET}`, '--s3-endpoint', (await startS3Server(FIXTURES)).endpoint]

test('a backup in S3 is restored into a cluster', async () => {
  const target = await newTarget()
  expect(await target.restore(...backup, '--topic', 'payments')).toMatchObject({
    exitStatus: 0,
  })
  expect(withoutOffsets(await target.records('payments'))).toEqual(
    withoutOffsets(await recordsIn(join(FIXTURES, BUCKET, 'payments-0'))),
  )
  expect(await target.offsets()).toHaveLength(2)
})

test('a backup in S3 replaces a lost segment', async () => {
  const file = join(copyFixture(BUCKET), 'payments-0/00000000000000000000.log')
  const bytes = readFileSync(file)
  rmSync(file)
  expect(await runCommand(Recover, [dirname(file), '--from', ...backup])).toMatchObject({
    exitStatus: 0,
  })
  expect(readFileSync(file)).toEqual(bytes)
})
