import { join, sep } from 'node:path'

/** Matches an absolute path without `.`, `..` and redundant slashes. */
const NORMAL_PATH = /^(?:\/(?!\.\.?(?:\/|$))[^/]+)+$/

/**
 * Returns the same as `join(dir, name)`, in a fraction of its time. That matters because opening a
 * log builds two dozen paths.
 * @param name a single name, as a listing of `dir` would give it
 */
export function pathIn(dir: string, name: string): string {
  return sep === '/' && NORMAL_PATH.test(dir) ? `${dir}/${name}` : join(dir, name)
}
