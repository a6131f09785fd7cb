import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { isLogFile } from '../../../src/formats/output/log-files.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const SRC = fileURLToPath(new URL('../../../src', import.meta.url))
const NAMES = join('storage', 'files', 'names.ts')

/** The strings in a source file that are the name of a file of kafkats, with a value for each variable part. */
function ownNamesIn(file: string): string[] {
  const found = readFileSync(join(SRC, file), 'utf8').matchAll(/['`](kafkats-\S+\.[a-z]+)['`]/g)
  return [...found].map(([, name = '']) => name.replaceAll(/\$\{\w+\}/g, '1'))
}

it('only names.ts spells the names of the files that kafkats adds to a log directory', () => {
  const files = readdirSync(SRC, { recursive: true, encoding: 'utf8' })
  expect(files.filter((file) => file.endsWith('.ts') && ownNamesIn(file).length > 0)).toEqual([
    NAMES,
  ])
})

it('no output may replace a file that names.ts names', () => {
  const dir = temporaryDir()
  const names = ownNamesIn(NAMES)
  expect(names).toContain('kafkats-mirror-hold-1.json')
  expect(names.filter((name) => !isLogFile(join(dir, name)))).toEqual([])
  expect(isLogFile(join(dir, 'kafkats-export.json'))).toBe(false)
})
