import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'

const PROGRAM = `
import { closeSync, openSync } from 'node:fs'
import { loadPackage } from '${new URL('../../../src/base/platform/lazy-packages.ts', import.meta.url).href}'
const taken = []
let code
try { for (;;) taken.push(openSync('/dev/null')) } catch {}
try { loadPackage('js-xxhash') } catch (error) { code = error.code }
for (const fd of taken) closeSync(fd)
console.log(code, typeof loadPackage('js-xxhash').xxHash32)`

it('a package that met a moment without descriptors loads afterwards', () => {
  const node = [process.execPath, '--input-type=module', '-e', PROGRAM]
  const printed = execFileSync('sh', ['-c', 'ulimit -n 128 && exec "$@"', 'sh', ...node])
  expect(String(printed)).toBe('EMFILE function\n')
})
