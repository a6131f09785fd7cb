import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { atEndOfFile } from '../cleanup.ts'

/** A new empty directory, absolute, that is removed with all in it when the test file has run. Its path has a blank, as that of some users. */
export function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'kafkats test-'))
  atEndOfFile(() => rmSync(dir, { recursive: true, force: true }))
  return dir
}
