import { cpSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { recoverPartition } from '../../../src/operations/recover/partition.ts'
import { openRepairOptions } from '../../../src/operations/repair/run-repair.ts'
import { copyFixture } from '../../support/fixtures.ts'

test('a compacted log without its indexes takes its place, and nothing ends in .swap', () => {
  const dir = copyFixture('broker-4.1.0/compacted-0')
  const log = join(dir, '00000000000000000000.log')
  cpSync(log, `${log}.swap`)
  const options = { config: {}, now: 0n, dryRun: false, backup: false, brokerIsStopped: false }
  recoverPartition({ dir, displayPath: dir }, openRepairOptions(options))
  expect(readdirSync(dir).filter((name) => name.endsWith('.swap'))).toEqual([])
})
