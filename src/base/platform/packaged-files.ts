import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** This code runs either from `dist/bundle`, or from `base/platform` in `src` or `dist`. */
export const IS_BUNDLED: boolean = /\/bundle\/[^/]+$/.test(import.meta.url)

const ROOT = join(dirname(fileURLToPath(import.meta.url)), IS_BUNDLED ? '../..' : '../../..')

/** The absolute path of a file that comes with kafkats, given its path from the directory of `package.json`. */
export function packagedFile(path: string): string {
  return join(ROOT, path)
}
