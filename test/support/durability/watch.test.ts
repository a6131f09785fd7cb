import { once } from 'node:events'
import fs from 'node:fs'
import { join } from 'node:path'
import threads from 'node:worker_threads'
import { expect, it } from 'vitest'
import { linuxCalls } from '../../../src/base/platform/linux.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { temporaryDir } from '../dirs/temporary.ts'
import { unsyncedBy } from './watch.ts'

/** The work gets a directory with the file `old`. */
async function found(work: (at: (name: string) => string) => unknown): Promise<string[]> {
  const dir = temporaryDir()
  fs.writeFileSync(join(dir, 'old'), 'old')
  const { unsynced } = await unsyncedBy(dir, async () => {
    await work((name) => join(dir, name))
  })
  return unsynced.map(({ what, path, moment }) => `${what} of ${path} ${moment}`)
}

function withFile(path: string, use: (fd: number) => unknown): void {
  const fd = fs.openSync(path, 'r')
  use(fd)
  fs.closeSync(fd)
}

const sync = (path: string): void => withFile(path, fs.fsyncSync)

it('finds a change after a sync, a new name and a removed one', async () => {
  const unsynced = await found((at) => {
    fs.writeFileSync(at('new'), 'one')
    sync(at('new'))
    fs.writeFileSync(at('new'), 'two')
    fs.rmSync(at('old'))
  })
  expect(unsynced).toEqual([
    'name of new at the end',
    'removal of old at the end',
    'content of new at the end',
  ])
})

it('finds a rename before the sync', async () => {
  const unsynced = await found((at) => {
    fs.writeFileSync(at('draft'), 'new')
    fs.renameSync(at('draft'), at('old'))
    sync(at('old'))
    sync(at('.'))
  })
  expect(unsynced).toEqual(['content of draft before the rename to old'])
})

it('counts a sync in another thread once it has ended, for what was there at its start', async () => {
  const change = (isLate: boolean) =>
    found(async (at) => {
      if (!isLate) fs.rmSync(at('old'))
      const synced = diskFileSystem.syncDirectoryInBackground?.(at('.'))
      if (isLate) fs.rmSync(at('old'))
      await synced
    })
  expect(await change(false)).toEqual([])
  expect(await change(true)).toEqual(['removal of old at the end'])
})

it('takes a syncfs for a sync of everything', async () => {
  const unsynced = await found((at) => {
    fs.mkdirSync(at('a/b'), { recursive: true })
    fs.writeFileSync(at('a/b/c'), 'new')
    withFile(at('old'), (fd) => linuxCalls()?.syncfs(fd))
    fs.writeFileSync(at('old'), 'later')
  })
  expect(unsynced).toEqual(['content of old at the end'])
})

it('sees what a worker syncs and renames', async () => {
  const code = `const fs = require('node:fs')
    const [draft, old] = require('node:worker_threads').workerData
    fs.writeFileSync(draft, 'new')
    fs.renameSync(draft, old)
    fs.writeFileSync(old, 'newer', { flush: true })`
  const unsynced = await found((at) =>
    once(new threads.Worker(code, { eval: true, workerData: [at('draft'), at('old')] }), 'exit'),
  )
  expect(unsynced).toEqual(['content of draft before the rename to old', 'name of old at the end'])
})

it('leaves no wrapper behind, which would slow the writes of all later tests', async () => {
  const before = { ...fs }
  await found(() => undefined)
  expect({ ...fs }).toEqual(before)
})
