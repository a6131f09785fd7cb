import { describe, expect, test } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { BackupFileSystem, OverlayFileSystem, PartitionWriter } from '../../../src/storage/index.ts'
import {
  appendRecord,
  appendTo,
  BACKUP,
  CLEAN_MARKER,
  closedDisk,
  DIR,
  durable,
  filesOf,
  openWriter,
} from '../../support/dirs/repair-disk.ts'
import { logBytes, logsOf, NOW, nth } from '../../support/dirs/written-replicas.ts'

describe('the clean marker', () => {
  test('stays away after a power loss while a log is open', () => {
    const fs = closedDisk()
    openWriter(fs)
    expect(durable(fs).exists(CLEAN_MARKER)).toBe(false)
  })

  test('stays away if the writer gives up', () => {
    const fs = closedDisk()
    openWriter(fs).abandon()
    expect(fs.exists(CLEAN_MARKER)).toBe(false)
  })

  test.each([
    ['opening', /events-0$/],
    ['closing', /index$/],
  ])('stays away if %s the log fails', (_, failing) => {
    const fs = closedDisk()
    fs.failWhen((operation, _, path) => operation.startsWith('sync') && failing.test(path))
    expect(() => appendRecord(fs)).toThrow(StorageIoError)
    expect(fs.exists(CLEAN_MARKER)).toBe(false)
  })

  test.each<[string, (writer: PartitionWriter) => void]>([
    ['closed', (writer) => expect(() => writer.close({ flush: false })).toThrow()],
    ['discarded', (writer) => writer.discard()],
  ])('stays away if the log is %s after a failed sync', (_, end) => {
    const fs = closedDisk()
    const config = { 'flush.messages': '1' }
    const writer = PartitionWriter.open(DIR, { fs, config, now: () => NOW, keepCutsFor: 'append' })
    fs.failWhen((operation, _, path) => operation === 'sync' && path.endsWith('.log'))
    expect(() => appendTo(writer)).toThrow(StorageIoError)
    fs.failWhen(undefined)
    end(writer)
    expect(fs.exists(CLEAN_MARKER)).toBe(false)
  })

  test('comes back with the records durable, even if no flush was asked for', () => {
    const fs = closedDisk()
    appendRecord(fs)
    expect(durable(fs).exists(CLEAN_MARKER)).toBe(true)
    expect(filesOf(durable(fs))).toEqual(filesOf(fs))
  })
})

test('discarding a new partition keeps the records that another writer has just appended', () => {
  const fs = closedDisk()
  const dir = '/alone/events-0'
  const writer = PartitionWriter.open(dir, { fs })
  fs.onOperation = () => {
    if (fs.exists(`${dir}/.lock`)) return
    fs.onOperation = undefined
    appendRecord(fs, dir)
  }
  writer.discard()
  expect(logBytes(dir, fs).includes('newer')).toBe(true)
})

test.each([true, false])(
  'the backup of a file is durable before the file is removed (hard links: %s)',
  (hasLinks) => {
    const fs = closedDisk()
    fs.failWhen((operation) => operation === 'link' && !hasLinks)
    const path = nth(logsOf(DIR, fs), 0)
    const bytes = fs.readFile(path, Infinity)
    const plan = new OverlayFileSystem(fs)
    plan.remove(path)
    const options = { partitionDir: DIR, backupDir: BACKUP, command: 'test', now: NOW }
    const backup = new BackupFileSystem(fs, options)
    backup.keepAhead(plan.changes(), () => 'because')
    backup.remove(path)
    const after = fs.powerLoss({ data: 'none', names: 'removals', seed: 0 })
    expect(after.exists(path)).toBe(false)
    expect(logBytes(BACKUP, after)).toEqual(bytes)
  },
)
