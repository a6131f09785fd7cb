import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** This code runs from `src/platform`, `dist/platform` or `dist/bundle`, which all lie two levels below the root. */
const ROOT = join(dirname(fileURLToPath(import.meta.url)), '../..')

/** The absolute path of a file that comes with kafkats, given its path from the directory of `package.json`. */
export function packagedFile(path: string): string {
  return join(ROOT, path)
}
