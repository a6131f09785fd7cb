import { build } from 'esbuild'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { devBundle } from '../../scripts/dev-bundle.js'
import { temporaryDir } from '../support/dirs/temporary.ts'

/** Jest runs the example of docs/test-broker.md, the tests of realm.jest.ts and those of commonjs.jest.cjs, over the bundled library. */

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

/** An import of an entry point in `src` becomes that of the same one in `dist`. */
const IMPORTED_TS = /\/src\/([^"\n]*)\.ts"/g

async function project(): Promise<string> {
  const dir = temporaryDir()
  const add = (path: string, text: string): void => {
    mkdirSync(join(dir, dirname(path)), { recursive: true })
    writeFileSync(join(dir, path), text)
  }
  const tests = ['test/docs/orders.example.test.ts', 'test/jest/realm.jest.ts']
  const { outputFiles } = await build({
    absWorkingDir: ROOT,
    entryPoints: tests,
    outbase: '.',
    outdir: dir,
    format: 'esm',
    target: 'es2025',
    write: false,
  })
  for (const { path, text } of outputFiles) {
    const name = relative(dir, path).replace(/\.(example\.test|jest)\.js$/, '.jest.js')
    add(name, text.replace(IMPORTED_TS, '/dist/$1.js"').replace('"vitest"', '"@jest/globals"'))
  }
  for (const path of ['package.json', 'commonjs', 'test/jest/commonjs.jest.cjs']) {
    cpSync(join(ROOT, path), join(dir, path), { recursive: true })
  }
  symlinkSync(join(devBundle(), 'dist'), join(dir, 'dist'), 'dir')
  add(
    'jest.config.json',
    JSON.stringify({
      transform: {},
      testEnvironment: 'node',
      testTimeout: 60_000,
      cacheDirectory: join(dir, 'cache'),
      watchman: false,
    }),
  )
  symlinkSync(join(ROOT, 'node_modules'), join(dir, 'node_modules'), 'dir')
  return dir
}

let built: Promise<string> | undefined

test.each([
  ['ESM', ['--experimental-vm-modules', '--no-warnings'], '**/*.jest.js', 6],
  ['default', [], '**/*.jest.cjs', 4],
])(
  'a test of Jest starts a broker, in its %s mode',
  { timeout: 300_000 },
  async (_, flags, files, count) => {
    const dir = await (built ??= project())
    const jest = join(ROOT, 'node_modules/jest/bin/jest.js')
    // What its tests make is removed with the project.
    const tmp = join(dir, 'tmp')
    mkdirSync(tmp, { recursive: true })
    const run = spawnSync(
      process.execPath,
      [...flags, jest, '--json', '--runInBand', '--rootDir', dir, '--testMatch', files],
      { cwd: dir, encoding: 'utf8', env: { ...process.env, NODE_OPTIONS: '', TMPDIR: tmp } },
    )
    const result = JSON.parse(run.stdout) as { numPassedTests: number; numFailedTests: number }
    expect(result.numFailedTests, run.stderr).toBe(0)
    expect(run.status, run.stderr).toBe(0)
    expect(result.numPassedTests).toBe(count)
  },
)
