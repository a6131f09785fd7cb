import { basename } from 'node:path'
import { expect, test } from 'vitest'
import { logFileName } from '../../../src/storage/index.ts'
import type { FaultFileSystem } from '../../support/fault-file-system.ts'
import { closedDisk, DIR } from '../../support/dirs/repair-disk.ts'
import { logsOf, nth, removeSegment } from '../../support/dirs/written-replicas.ts'
import { verified } from '../../support/verified.ts'

function codesOf(fileSystem: FaultFileSystem): string[] {
  return verified(['/data'], { fileSystem }).findings.map(({ code }) => code)
}

test('a segment that begins at the last offset of the one before overlaps it', () => {
  const fs = closedDisk()
  expect(codesOf(fs)).not.toContain('N1-segments-overlap')
  const second = nth(logsOf(DIR, fs), 1)
  fs.rename(second, `${DIR}/${logFileName(BigInt(basename(second, '.log')) - 1n)}`)
  expect(codesOf(fs)).toContain('N1-segments-overlap')
})

test('a gap is no lost segment if nothing says whether the topic is compacted', () => {
  const fs = closedDisk()
  removeSegment(nth(logsOf(DIR, fs), 1), fs)
  expect(codesOf(fs)).toContain('N2-offset-gap')
  expect(codesOf(fs)).not.toContain('N8-segment-missing')
})
