/**
 * Estimates the size of a compiled regular expression, so that an untrusted pattern can be refused
 * before `re2js` exhausts the memory with it.
 */

/**
 * The maximum estimated size, at which an expression takes up to about 200 MB. A heap limit on the
 * compiling thread is no alternative, because it would occasionally abort the whole process.
 */
const MAX_SIZE = 100_000
/** The maximum product of nested repetition counts. `re2js` refuses more. */
const MAX_COPIES = 1000
/**
 * The maximum number of ranges in a Unicode class such as `\pL`. Repetitions of the class share
 * them.
 */
const UNICODE_CLASS_SIZE = 1000
/**
 * Matches a repetition count such as `{2,5}`, and captures whether it follows a group. An empty
 * `\Q\E` may stand between a group and its count.
 */
const COUNT = /(\)|\\E)?\{(\d{1,4})(?:,(\d{0,4}))?\}/g

/**
 * Whether a regular expression may be too large once its repetitions are expanded. The pattern is
 * not parsed, so a group's count is applied to the whole pattern.
 */
export function isPatternTooLarge(pattern: string): boolean {
  if (pattern.length > MAX_SIZE) return true
  let size = pattern.length
  let copies = 1
  for (const [, group, least, most = ''] of pattern.matchAll(COUNT)) {
    const count = Math.max(1, Number(least), Number(most))
    if (group === undefined) size += count
    else copies = Math.min(MAX_COPIES, copies * count)
  }
  const classes = pattern.match(/\\p/gi)?.length ?? 0
  return size * copies + classes * UNICODE_CLASS_SIZE > MAX_SIZE
}
