import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { WORKERS } from '../../scripts/bundled-workers.ts'

const shared = globalThis as { kafkatsWorkerEntries?: { workerEntry: (built: URL) => URL } }
/** What tests spy on. It is global because each compiled module of src holds its own copy of this file. */
export const entries = (shared.kafkatsWorkerEntries ??= { workerEntry: bundledEntry })

/**
 * In place of src/platform/worker-entry.ts: a thread runs the bundled file. To load the sources takes a thread a second.
 *
 * @param built `new URL('./NAME.js', import.meta.url)` in a module of src
 */
export function workerEntry(built: URL): URL {
  return entries.workerEntry(built)
}

function bundledEntry(built: URL): URL {
  const [, module = ''] = /\/src\/([^?]*)\.js$/.exec(built.pathname) ?? []
  const file = WORKERS[module]
  const folder = process.env['KAFKATS_DEV_BUNDLE']
  if (file === undefined || folder === undefined) throw new Error(`${built.href} is not bundled`)
  return pathToFileURL(join(folder, 'dist/bundle', `${file}.js`))
}
