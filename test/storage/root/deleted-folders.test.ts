import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { DescriptorPool, diskFileSystem } from '../../../src/storage/index.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { DeletedFolders } from '../../../src/storage/root/deleted-folders.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'

it('the oldest go before their time if too many wait', () => {
  const root = temporaryFolder()
  const deleted = new DeletedFolders(new DescriptorPool(diskFileSystem, 10), root, 2)
  for (const name of ['a', 'b', 'c', 'd']) {
    mkdirSync(join(root, name))
    deleted.add(name, 1000n)
  }
  runToCompletion(deleted.removeDue(0n))
  expect(readdirSync(root)).toEqual(['c', 'd'])
})
