import { basename, extname } from 'node:path'
import type { Finding } from '../sources/finding.ts'
import { formatCount } from './format.ts'
import { countOf } from './notes-text.ts'

/** A finding as the text shows it. */
export interface ShownFinding extends Finding {
  /** How many warnings it stands for, if they are several. */
  readonly foldedCount?: number
  /** They take the place of the message, if those warnings are in several files. */
  readonly lines?: readonly string[]
}

/**
 * Makes one of the warnings that have the same code and hint in one partition. It takes the place
 * of the first, and is about the partition directory if they are in several files.
 */
export function withFoldedWarnings(
  findings: readonly Finding[],
  folderOf: (finding: Finding) => string,
): ShownFinding[] {
  // The files of a log directory have findings about different partitions.
  const isFoldable = ({ severity, code }: Finding): boolean =>
    severity === 'warning' && !code.startsWith('K')
  const groups = Map.groupBy(findings, (each) =>
    isFoldable(each) ? [folderOf(each), each.code, each.hint].join('\0') : each,
  )
  return [...groups.values()].flatMap((group): ShownFinding[] => {
    const [first, second] = group
    if (first === undefined || second === undefined) return [...group]
    const foldedCount = countOf(group)
    if (group.every(({ file }) => file === first.file)) return [{ ...first, foldedCount }]
    const { code, severity, message, hint } = first
    const lines = [...Map.groupBy(group, ({ file }) => extname(file)).values()].flatMap(
      kindOfFileText,
    )
    const file = folderOf(first)
    return [{ code, severity, file, message, ...(hint && { hint }), foldedCount, lines }]
  })
}

/** @param warnings those about one kind of file */
function kindOfFileText(warnings: readonly Finding[]): string[] {
  const [first] = warnings
  if (first === undefined) return []
  const more = countOf(warnings) - 1
  const others = more === 0 ? '' : ` (and ${formatCount(more)} more)`
  return [`${basename(first.file)}: ${first.message}${others}`]
}
