import { expect, test } from 'vitest'
import type { RepairResult } from '../../src/operations/repair/result.ts'
import { formatLogOffsets, formatOffsets } from '../../src/render/format.ts'
import { repairText } from '../../src/render/repair/result.ts'

test('a range includes its last offset', () => {
  expect(formatOffsets(5n, 9n)).toBe('offsets 5 to 9')
  expect(formatOffsets(5n, 5n)).toBe('offset 5')
  expect(formatLogOffsets(5n, 10n)).toBe('offsets 5 to 9')
  expect(formatLogOffsets(5n, 6n)).toBe('offset 5')
  expect(formatLogOffsets(5n, 5n)).toBe('empty, ends at 5')
})

test.each([
  [10n, 8n, '2 offsets were removed from the end.\nThe log has offsets 2 to 7 (last was 9).'],
  [10n, 2n, '8 offsets were removed from the end.\nThe log is empty, ends at 2 (last was 9).'],
  [2n, 10n, 'nothing had to change; the log has offsets 2 to 9 (was empty).'],
  [10n, 10n, 'nothing had to change; the log has offsets 2 to 9.'],
])('a log that ended at %s and ends at %s', (logEndOffsetBefore, logEndOffset, text) => {
  const result: RepairResult = {
    partition: 'a-0',
    logStartOffset: 2n,
    logEndOffsetBefore,
    logEndOffset,
    segments: 1,
    bytesRemoved: logEndOffset < logEndOffsetBefore ? 100 : 0,
    filesChanged: [],
    backup: null,
    findings: [],
  }
  expect(repairText(result)).toContain(`a-0: ${text}\n`)
  // A damaged log that `reindex` leaves as it is ends early too.
  expect(repairText({ ...result, bytesRemoved: 0 })).not.toContain('removed')
})
