import { basename, dirname } from 'node:path'
import type { Finding, Severity } from './finding.ts'

/** Findings of one severity beyond this many are only counted. */
const MAX_PER_SEVERITY = 200

export type SeverityCounts = Readonly<Record<Severity, number>>

/** What verify found, in bounded memory. */
export interface FoundList {
  readonly counts: SeverityCounts
  /** The first of each severity. */
  readonly findings: readonly Finding[]
}

const none = (): Record<Severity, number> => ({ fatal: 0, error: 0, warning: 0, info: 0 })

/** Keeps the first findings, and counts all by severity and partition directory. */
export class FindingList implements FoundList {
  readonly counts = none()
  readonly findings: Finding[] = []
  readonly #byFolder = new Map<string, Record<Severity, number>>()

  add(finding: Finding): void {
    const { severity, file } = finding
    this.counts[severity]++
    if (this.counts[severity] <= MAX_PER_SEVERITY) this.findings.push(finding)
    // A finding about a directory names the directory itself.
    for (const folder of [basename(dirname(file)), basename(file)]) {
      const counts = this.#byFolder.get(folder) ?? none()
      counts[severity]++
      this.#byFolder.set(folder, counts)
    }
  }

  /** Of a partition directory, by its name. */
  of(folder: string): SeverityCounts {
    return this.#byFolder.get(folder) ?? none()
  }
}
