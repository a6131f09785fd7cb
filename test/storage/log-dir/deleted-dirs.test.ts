import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { DescriptorPool, diskFileSystem } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { DeletedDirs } from '../../../src/storage/log-dir/deleted-dirs.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

it('the oldest go before their time if too many wait', () => {
  const logDir = temporaryDir()
  const deleted = new DeletedDirs(new DescriptorPool(diskFileSystem, 10), logDir, 2)
  for (const name of ['a', 'b', 'c', 'd']) {
    mkdirSync(join(logDir, name))
    deleted.add(name, 1000n)
  }
  runToCompletion(deleted.removeDue(0n))
  expect(readdirSync(logDir)).toEqual(['c', 'd'])
})

it('one that could not be renamed at first is never half removed under its own name', () => {
  const logDir = temporaryDir()
  const dir = join(logDir, 'orders-0')
  mkdirSync(dir)
  for (const name of ['a', 'b', 'c']) writeFileSync(join(dir, name), '')
  const fs = new DescriptorPool(diskFileSystem, 10)
  vi.spyOn(fs, 'rename').mockImplementationOnce(() => {
    throw new StorageIoError('the disk is full')
  })
  const deleted = new DeletedDirs(fs, logDir)
  expect(() => deleted.retire('orders-0', 0n)).toThrow('the disk is full')
  // After a crash, a broker would serve what is left under that name.
  for (const steps = deleted.removeDue(0n); steps.next().done !== true;)
    expect([0, 3]).toContain(existsSync(dir) ? readdirSync(dir).length : 0)
  expect(readdirSync(logDir)).toEqual([])
})
