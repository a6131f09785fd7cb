import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { compileChanges } from './compiled-sources.ts'
import { temporaryDir } from './dirs/temporary.ts'

test('only a changed source is compiled again, and a removed one leaves no module', async () => {
  const [src, out] = [temporaryDir(), temporaryDir()]
  for (const name of ['changed', 'removed', 'same'])
    writeFileSync(join(src, `${name}.ts`), "export * from './a.ts'")
  await compileChanges(src, out)
  const { ino } = statSync(join(out, 'same.js'))

  writeFileSync(join(src, 'changed.ts'), "export * from './b.ts'")
  rmSync(join(src, 'removed.ts'))
  await compileChanges(src, out)

  expect(readdirSync(out).sort()).toEqual(['changed.js', 'same.js'])
  expect(readFileSync(join(out, 'changed.js'), 'utf8')).toContain('export * from "./b.js"')
  expect(statSync(join(out, 'same.js')).ino).toBe(ino)
})
