import type { Severity } from '../../sources/finding.ts'
import { shortVerdict } from '../verify-text.ts'
import { formatBytes } from '../format.ts'
import { escapeLine } from '../../base/text/escape.ts'

/**
 * Returns the terminal output of the `report` command: the page's file and size, such as
 * `report.html: 48.1 KiB`, and the verdict.
 */
export function reportText(result: {
  readonly file: string
  readonly bytes: number
  readonly found: Readonly<Record<Severity, number>>
}): string {
  return `${escapeLine(result.file)}: ${formatBytes(result.bytes)}\n${shortVerdict(result.found)}\n`
}
