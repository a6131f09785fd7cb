import { statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import Import from '../../../src/commands/import.ts'
import { FolderAppender } from '../../../src/operations/append/folder.ts'
import { logFileName, Trial } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

async function usedTopic() {
  const [file, root] = [join(temporaryFolder(), 'export.csv'), temporaryFolder()]
  writeFileSync(file, 'topic,partition,offset,key,value\nt,0,0,a,v\nt,1,0,b,v\nt,2,0,c,v\n')
  await succeeds(Import, root, file)
  return { file, root }
}

test('an import makes one trial for each partition', async () => {
  const { file, root } = await usedTopic()
  const judge = vi.spyOn(Trial.prototype, 'judge')
  atEndOfTest(() => judge.mockRestore())
  await succeeds(Import, root, file)
  expect(judge).toHaveBeenCalledTimes(3)
})

test('a partition that has changed since its trial gets another', async () => {
  const { file, root } = await usedTopic()
  const path = join(root, 't-2', logFileName(0n))
  const open = FolderAppender.open.bind(FolderAppender)
  const opening = vi.spyOn(FolderAppender, 'open').mockImplementationOnce((...args) => {
    truncateSync(path, 0)
    return open(...args)
  })
  atEndOfTest(() => opening.mockRestore())
  const { exitStatus, stderr } = await runCommand(Import, [root, file])
  expect(stderr).toContain('offset 0 is lost')
  expect([exitStatus, statSync(path).size]).toEqual([3, 0])
})
