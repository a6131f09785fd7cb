import type { IndexDump } from '../../operations/dump-index/run.ts'
import { entryFields } from './ndjson.ts'
import type { IndexProblem } from '../../operations/verify/indexes.ts'
import { problemsByEntry } from './index-text.ts'

/**
 * Renders the result of `dump-index` as one line of JSON for each index entry in use. A line has
 * `file`, `index` (offset, time or txn), `entry` (its number) and the entry's fields. After a check
 * it also has `valid` and, if that is false, `problems`. A line without `entry` is about the index
 * file, and one without `index` is about the log.
 */
export function* indexNdjson({
  indexes,
  check,
  entries,
}: IndexDump): Generator<string, void, void> {
  const problems = problemsByEntry(check)
  const ofLog = check?.problems.filter(({ type }) => type === 'log') ?? []
  const [firstOfLog] = ofLog
  if (firstOfLog !== undefined) {
    yield `{"file":${JSON.stringify(firstOfLog.file)}${invalid(ofLog)}}\n`
  }
  for (const index of indexes) {
    const { type, target, exists } = index
    const head = `{"file":${JSON.stringify(target.path)},"index":"${type}"`
    const ofFile = check?.problems.filter((each) => each.type === type && each.entry === undefined)
    if (ofFile !== undefined && ofFile.length > 0) yield `${head}${invalid(ofFile)}}\n`
    if (!exists) continue
    // A check lists only so many problems of an index. From this entry on, having no listed problem
    // does not prove that an entry is valid, so such an entry gets no `valid`.
    const unlistedFrom = check?.unlistedFrom[type] ?? Infinity
    let n = 0
    for (const entry of entries(index)) {
      const found = problems.get(`${type} ${n}`)
      const isKnown = check !== undefined && (found !== undefined || n < unlistedFrom)
      const verdict = !isKnown ? '' : found === undefined ? ',"valid":true' : invalid(found)
      yield `${head},"entry":${n}${entryFields(entry)}${verdict}}\n`
      n++
    }
  }
}

function invalid(problems: readonly IndexProblem[]): string {
  const list = problems.map(({ code, message }) => JSON.stringify({ code, message }))
  return `,"valid":false,"problems":[${list.join(',')}]`
}
