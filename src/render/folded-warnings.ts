/**
 * Folds repeated warnings of `verify` into one, so that a partition with the same problem in many
 * files gets one entry in the report.
 */
import { basename, extname } from 'node:path'
import type { Finding } from '../sources/finding.ts'
import { formatCount } from './format.ts'
import { countFindings } from './verify-notes.ts'

/** A finding as the report lists it, which may stand for several warnings. */
export interface FoldedFinding extends Finding {
  /** The number of warnings that were folded into this one, if there were several. */
  readonly foldedCount?: number
  /** The lines that replace the message if the folded warnings are about several files. */
  readonly lines?: readonly string[]
}

/**
 * Merges the warnings that have the same code and hint in one partition. The merged warning takes
 * the place of the first, and its `file` is the partition directory if the warnings are about
 * several files.
 */
export function withFoldedWarnings(
  findings: readonly Finding[],
  dirOf: (finding: Finding) => string,
): FoldedFinding[] {
  // Codes that begin with K concern the log directory, whose files have findings about different
  // partitions, so they are not folded.
  const isFoldable = ({ severity, code }: Finding): boolean =>
    severity === 'warning' && !code.startsWith('K')
  const groups = Map.groupBy(findings, (each) =>
    isFoldable(each) ? [dirOf(each), each.code, each.hint].join('\0') : each,
  )
  return [...groups.values()].flatMap((group): FoldedFinding[] => {
    const [first, second] = group
    if (first === undefined || second === undefined) return [...group]
    const foldedCount = countFindings(group)
    if (group.every(({ file }) => file === first.file)) return [{ ...first, foldedCount }]
    const { code, severity, message, hint } = first
    const lines = [...Map.groupBy(group, ({ file }) => extname(file)).values()].flatMap(
      kindOfFileText,
    )
    const file = dirOf(first)
    return [{ code, severity, file, message, ...(hint && { hint }), foldedCount, lines }]
  })
}

/**
 * Returns one line for the warnings about one kind of file: the first warning, and the number of
 * the others.
 */
function kindOfFileText(warnings: readonly Finding[]): string[] {
  const [first] = warnings
  if (first === undefined) return []
  const more = countFindings(warnings) - 1
  const others = more === 0 ? '' : ` (and ${formatCount(more)} more)`
  return [`${basename(first.file)}: ${first.message}${others}`]
}
