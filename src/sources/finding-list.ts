import { basename, dirname } from 'node:path'
import type { Finding, Severity } from './finding.ts'

/**
 * The maximum number of findings that are kept for each severity. Further findings are only
 * counted.
 */
const MAX_PER_SEVERITY = 200

export type SeverityCounts = Readonly<Record<Severity, number>>

/** A summary of the findings of `verify` (sources/finding.ts), whose size is bounded. */
export interface FindingSummary {
  readonly counts: SeverityCounts
  /**
   * The first `MAX_PER_SEVERITY` findings of each severity, in the order in which they were added.
   */
  readonly findings: readonly Finding[]
}

const zeroCounts = (): Record<Severity, number> => ({ fatal: 0, error: 0, warning: 0, info: 0 })

/** Keeps the first findings, and counts all by severity and partition directory. */
export class FindingList implements FindingSummary {
  readonly counts = zeroCounts()
  readonly findings: Finding[] = []
  readonly #byDirName = new Map<string, Record<Severity, number>>()

  add(finding: Finding): void {
    const { severity, file } = finding
    this.counts[severity]++
    if (this.counts[severity] <= MAX_PER_SEVERITY) this.findings.push(finding)
    // A finding's `file` is either a file in a partition directory or that directory itself, so the
    // finding is counted under both names.
    for (const dirName of [basename(dirname(file)), basename(file)]) {
      const counts = this.#byDirName.get(dirName) ?? zeroCounts()
      counts[severity]++
      this.#byDirName.set(dirName, counts)
    }
  }

  /** Returns the counts for the partition directory with this name, such as `orders-0`. */
  countsFor(dirName: string): SeverityCounts {
    return this.#byDirName.get(dirName) ?? zeroCounts()
  }
}
