import { join, sep } from 'node:path'

/** An absolute path without `.`, `..` and slashes to spare. */
const NORMAL_PATH = /^(?:\/(?!\.\.?(?:\/|$))[^/]+)+$/

/**
 * What `join` returns, in a fraction of its time: opening a log asks for two dozen paths.
 * @param name of a file or directory, as `dir` would list it
 */
export function pathIn(dir: string, name: string): string {
  return sep === '/' && NORMAL_PATH.test(dir) ? `${dir}/${name}` : join(dir, name)
}
