/** Renders the result of `verify --bootstrap-server`. */
import type { ClusterVerdict } from '../operations/verify/cluster/run.ts'
import { type Finding, isAtLeast, isProvenError, type Severity } from '../sources/finding.ts'
import { paint } from './color.ts'
import { formatBytes, formatDuration, plural } from './format.ts'
import { countFindings } from './verify-notes.ts'
import { filesText, verdictOf } from './verify-text.ts'
import { wrap } from './wrap.ts'

interface VerdictStyle {
  readonly color: boolean
  readonly width: number
  /** The lowest severity to list. The verdict still covers all findings. */
  readonly least?: Severity
  /** Whether to list the notes too. */
  readonly verbose?: boolean
}

/** Returns the findings, the worst first, then the totals and the verdict in one line each. */
export function clusterVerdictText(result: ClusterVerdict, style: VerdictStyle): string {
  const { color, width, least = 'info', verbose = false } = style
  const { brokers, topics, partitions, groups, deep, seconds, findings } = result
  const listed = findings.filter(
    ({ severity }) => isAtLeast(severity, least) && (verbose || severity !== 'info'),
  )
  const totals = [
    plural(brokers, 'broker'),
    plural(topics, 'topic'),
    plural(partitions, 'partition'),
    plural(groups, 'group'),
    ...(deep === undefined ? [] : [plural(deep.replicas, 'replica'), formatBytes(deep.bytes)]),
  ]
  const tiered =
    deep === undefined || deep.tieredPartitions === 0
      ? ''
      : `; the tiered part of ${plural(deep.tieredPartitions, 'partition')} was not read`
  const summary = wrap(`${totals.join(', ')} in ${formatDuration(seconds * 1000)}${tiered}`, width)
  const hidesNotes =
    !verbose && least === 'info' && findings.some(({ severity }) => severity === 'info')
  const more = hidesNotes ? paint('dim', '; --verbose shows the notes', color) : ''
  return `${filesText(listed, { color, width, most: Infinity })}${summary}\n${clusterVerdictLine(findings, color)}${more}\n`
}

/** Returns the verdict with its counts, such as `Healthy` or `Degraded (1 warning)`. */
export function clusterVerdictLine(findings: readonly Finding[], color: boolean): string {
  const countOf = (severity: Severity): number =>
    countFindings(findings.filter((finding) => finding.severity === severity))
  const [error, warning, info] = [countOf('error'), countOf('warning'), countOf('info')]
  const { counted } = verdictOf({ fatal: 0, error, warning, info })
  const words =
    error > 0
      ? paint('red', findings.some(isProvenError) ? 'Unhealthy' : 'Not fully checked', color)
      : paint(warning > 0 ? 'yellow' : 'green', warning > 0 ? 'Degraded' : 'Healthy', color)
  return counted === '' ? words : `${words} (${counted})`
}
