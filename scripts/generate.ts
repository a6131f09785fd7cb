/**
 * `npm run generate` rewrites the generated files that follow from the commands and the library: `api/`, `schemas/` and
 * `docs/commands/`. It is a script because the shell of npm on Windows cannot set a variable before a command.
 */
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('..', import.meta.url))

function generate(files: string, args: readonly string[], env: NodeJS.ProcessEnv = {}): void {
  console.log(`Writing ${files}`)
  const { status, error } = spawnSync(process.execPath, args, {
    cwd: ROOT,
    env: { ...process.env, ...env },
    stdio: 'inherit',
  })
  if (error !== undefined) throw error
  if (status !== 0) process.exit(status ?? 1)
}

generate('api/', ['scripts/api-reports.ts'])
generate('schemas/', ['scripts/schemas.ts'])
// The file's other tests are left out, so that a fault in the help does not look like a failure to write the pages.
generate(
  'docs/commands/',
  ['node_modules/vitest/vitest.mjs', 'run', 'test/cli/help.test.ts', '-t', 'docs/commands'],
  { WRITE_DOCS: '1' },
)
