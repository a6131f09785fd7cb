/** Such an expression takes up to some 200 MB. A limit on the heap of its thread would end the whole process now and then. */
const MAX_SIZE = 100_000
/** Of counts inside each other; `re2js` refuses more. */
const MAX_COPIES = 1000
/** A class of Unicode has up to so many ranges. Its repetitions share them. */
const UNICODE_CLASS_SIZE = 1000
/** An empty `\Q\E` may stand between a group and its count. */
const COUNT = /(\)|\\E)?\{(\d{1,4})(?:,(\d{0,4}))?\}/g

/** Whether a regular expression may be too large with its counts written out. It is not parsed: a group's count applies to all of it. */
export function isTooLarge(pattern: string): boolean {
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
