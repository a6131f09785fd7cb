/**
 * Finds the files that are shipped with kafkats, such as native modules and workers. This is the
 * only module that asks where the library's code is, because a program's bundler can break
 * `import.meta.url` and `createRequire`.
 */
import { existsSync } from 'node:fs'
import Module from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/** The URL of the file that has this code. A program's bundler leaves `import.meta` empty if it writes CommonJS. */
export const MODULE_URL: string = import.meta.url ?? pathToFileURL(__filename).href

/**
 * Whether this code runs from kafkats' own bundle in `dist/bundle`, and not from `base/platform` in
 * the sources.
 */
export const IS_BUNDLED: boolean = /\/bundle\/[^/]+$/.test(MODULE_URL)

const PACKAGE_DIR = join(dirname(fileURLToPath(MODULE_URL)), IS_BUNDLED ? '../..' : '../../..')

/** Node's `require`. webpack would replace a plain call of `createRequire`, and then fail on the native modules. */
export const nodeRequire: NodeJS.Require = Module.createRequire.call(Module, MODULE_URL)

let isChecked = false

/** Warns once if this code was taken out of its package. Call it before loading a file that is not imported. */
export function warnIfMoved(): void {
  if (isChecked) return
  isChecked = true
  if (existsSync(join(PACKAGE_DIR, 'packages/loops/prebuilt'))) return
  process.emitWarning(
    "kafkats runs without the files of its package, so it lacks its native modules, the system's file locks and its worker " +
      'threads. If this program is bundled, mark kafkats as external, and install it beside the bundle.',
    { type: 'KafkatsWarning', code: 'KAFKATS_BUNDLED' },
  )
}

/** The absolute path of a file that comes with kafkats, given its path from the directory of `package.json`. */
export function packagedFile(path: string): string {
  warnIfMoved()
  return join(PACKAGE_DIR, path)
}
