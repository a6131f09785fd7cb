import { statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import Import from '../../../src/commands/import.ts'
import { PartitionAppender } from '../../../src/operations/append/partition-dir.ts'
import { logFileName, Trial } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

async function usedTopic() {
  const [file, logDir] = [join(temporaryDir(), 'export.csv'), temporaryDir()]
  writeFileSync(file, 'topic,partition,offset,key,value\nt,0,0,a,v\nt,1,0,b,v\nt,2,0,c,v\n')
  await succeeds(Import, logDir, file)
  return { file, logDir }
}

test('an import makes one trial for each partition', async () => {
  const { file, logDir } = await usedTopic()
  const judge = vi.spyOn(Trial.prototype, 'judge')
  atEndOfTest(() => judge.mockRestore())
  await succeeds(Import, logDir, file)
  expect(judge).toHaveBeenCalledTimes(3)
})

test('a partition that has changed since its trial gets another', async () => {
  const { file, logDir } = await usedTopic()
  const path = join(logDir, 't-2', logFileName(0n))
  const open = PartitionAppender.open.bind(PartitionAppender)
  const opening = vi.spyOn(PartitionAppender, 'open').mockImplementationOnce((...args) => {
    truncateSync(path, 0)
    return open(...args)
  })
  atEndOfTest(() => opening.mockRestore())
  const { exitStatus, stderr } = await runCommand(Import, [logDir, file])
  expect(stderr).toContain('offset 0 is lost')
  expect([exitStatus, statSync(path).size]).toEqual([3, 0])
})
