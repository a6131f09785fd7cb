import * as fc from 'fast-check'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { RepairRefusedError } from '../../../src/sources/start-checks/refusal.ts'
import { recoverPartition } from '../../../src/operations/recover/partition.ts'
import type { RepairResult } from '../../../src/operations/repair/result.ts'
import type { RepairOptions } from '../../../src/operations/repair/run-repair.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { partitionFixture, RECOVERY_NOW } from '../../support/fixtures.ts'
import { applyHarm, harm } from '../../support/dirs/harm.ts'
import { dirBytes, restored } from '../../support/dirs/repaired.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runs } from '../../support/part.ts'

const fixture = partitionFixture('crash/ledger-0')
const options: RepairOptions = {
  fs: diskFileSystem,
  config: fixture.config,
  now: RECOVERY_NOW,
  dryRun: false,
  backup: true,
  brokerIsStopped: false,
  acceptLoss: true,
}

function recover(dir: string, dryRun: boolean): RepairResult | RepairRefusedError {
  try {
    return recoverPartition({ dir, displayPath: dir }, { ...options, dryRun })
  } catch (error) {
    if (!(error instanceof RepairRefusedError)) throw error
    return error
  }
}

it(
  'whatever is damaged: foretold exactly, can be put back, and is intact the second time',
  { timeout: 90_000 },
  async () => {
    await fc.assert(
      fc.property(fc.array(harm, { minLength: 1, maxLength: 3 }), (harms) => {
        const dir = join(temporaryDir(), 'ledger-0')
        cpSync(fixture.folder, dir, { recursive: true })
        for (const each of harms) applyHarm(dir, each)
        const before = dirBytes(dir)
        const foretold = recover(dir, true)
        expect(dirBytes(dir)).toEqual(before)
        const done = recover(dir, false)
        if (done instanceof RepairRefusedError) {
          expect(foretold).toBeInstanceOf(RepairRefusedError)
          expect(dirBytes(dir)).toEqual(before)
          return
        }
        expect({ ...foretold, dryRun: 0, backup: 0 }).toEqual({ ...done, dryRun: 0, backup: 0 })
        const after = dirBytes(dir)
        for (const { file, sizeAfter } of done.filesChanged) {
          const hex = after[file.slice(dir.length + 1)]
          expect(hex === undefined ? null : hex.length / 2).toBe(sizeAfter)
        }
        if (done.backup !== null) expect(restored(dir, done.backup)).toEqual(before)
        const again = recover(dir, true)
        expect(again).toMatchObject({ logEndOffset: done.logEndOffset, bytesRemoved: 0 })
      }),
      { numRuns: runs(15) },
    )
  },
)
